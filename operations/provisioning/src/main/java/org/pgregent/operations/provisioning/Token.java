package org.pgregent.operations.provisioning;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.security.SecureRandom;
import java.security.cert.X509Certificate;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Base64;
import org.pgregent.dcs.spi.HostPort;

/**
 * The credential that lets a machine join, or take part in a rotation. It contains no password and is useless once the
 * invitation has closed.
 *
 * @param pin the SHA-256 hash of the invitation's public key, with which the joining machine authenticates the inviter
 * @param secret random bytes with which the inviter authenticates the joining machine
 */
public record Token(HostPort inviter, byte[] pin, byte[] secret, Instant expiry) {

    private static final String PREFIX = "regent1-";
    private static final int PIN_BYTES = 32;
    private static final int SECRET_BYTES = 16;

    public static Token create(HostPort inviter, X509Certificate key, Duration lifetime)
            throws GeneralSecurityException {
        byte[] secret = new byte[SECRET_BYTES];
        new SecureRandom().nextBytes(secret);
        return new Token(
                inviter, pinOf(key), secret, Instant.now().plus(lifetime).truncatedTo(ChronoUnit.SECONDS));
    }

    static byte[] pinOf(X509Certificate certificate) throws NoSuchAlgorithmException {
        return MessageDigest.getInstance("SHA-256")
                .digest(certificate.getPublicKey().getEncoded());
    }

    public String text() throws IOException {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        DataOutputStream out = new DataOutputStream(bytes);
        out.write(pin);
        out.write(secret);
        out.writeLong(expiry.getEpochSecond());
        out.writeUTF(inviter.toString());
        return PREFIX + Base64.getUrlEncoder().withoutPadding().encodeToString(bytes.toByteArray());
    }

    public static Token parse(String text) throws SetupException {
        if (!text.startsWith(PREFIX)) {
            throw new SetupException("the token does not begin with " + PREFIX
                    + ": copy it from the output of 'regent init', 'invite' or 'rotate' of the same pgregent version");
        }
        try {
            DataInputStream in = new DataInputStream(
                    new ByteArrayInputStream(Base64.getUrlDecoder().decode(text.substring(PREFIX.length()))));
            byte[] pin = in.readNBytes(PIN_BYTES);
            byte[] secret = in.readNBytes(SECRET_BYTES);
            Instant expiry = Instant.ofEpochSecond(in.readLong());
            return new Token(HostPort.parse(in.readUTF(), -1), pin, secret, expiry);
        } catch (IOException | IllegalArgumentException | DateTimeException e) {
            throw new SetupException("the token is incomplete or damaged: copy it again, as one line");
        }
    }

    public boolean isExpired() {
        return Instant.now().isAfter(expiry);
    }

    /** Omits the secret. */
    @Override
    public String toString() {
        return "token of " + inviter;
    }
}

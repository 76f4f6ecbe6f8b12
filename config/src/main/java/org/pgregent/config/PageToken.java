package org.pgregent.config;

import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.time.Instant;
import java.util.Base64;
import java.util.Optional;
import javax.crypto.Mac;
import javax.crypto.SecretKeyFactory;
import javax.crypto.spec.PBEKeySpec;
import javax.crypto.spec.SecretKeySpec;

/**
 * Issues and checks the tokens that open the status page. Every member accepts them, until they expire or the password
 * changes.
 */
public final class PageToken {

    private static final int ITERATIONS = 50_000;

    private final String credentials;
    private Optional<SecretKeySpec> key = Optional.empty();

    /** @param credentials the user and the password from restapi.authentication, as "user:password" */
    public PageToken(String credentials) {
        this.credentials = credentials;
    }

    public String validUntil(Instant expiry) {
        String seconds = Long.toString(expiry.getEpochSecond());
        try {
            Mac mac = Mac.getInstance("HmacSHA256");
            mac.init(key());
            return seconds + "."
                    + Base64.getUrlEncoder()
                            .withoutPadding()
                            .encodeToString(mac.doFinal(seconds.getBytes(StandardCharsets.UTF_8)));
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("this Java runtime does not support HMAC-SHA-256", e);
        }
    }

    public boolean accepts(String token, Instant now) {
        if (!token.matches("\\d{1,12}\\..*")) {
            return false;
        }
        Instant expiry = Instant.ofEpochSecond(Long.parseLong(token.substring(0, token.indexOf('.'))));
        // Constant-time comparison, against timing attacks.
        return now.isBefore(expiry)
                && MessageDigest.isEqual(
                        validUntil(expiry).getBytes(StandardCharsets.UTF_8), token.getBytes(StandardCharsets.UTF_8));
    }

    /**
     * Derives the signing key from the credentials. This is slow on purpose, because anyone who has a token could use
     * it to test password guesses offline.
     */
    private synchronized SecretKeySpec key() throws GeneralSecurityException {
        if (key.isEmpty()) {
            PBEKeySpec password = new PBEKeySpec(
                    credentials.toCharArray(),
                    "pgregent status page".getBytes(StandardCharsets.UTF_8),
                    ITERATIONS,
                    256);
            key = Optional.of(new SecretKeySpec(
                    SecretKeyFactory.getInstance("PBKDF2WithHmacSHA256")
                            .generateSecret(password)
                            .getEncoded(),
                    "HmacSHA256"));
        }
        return key.get();
    }
}

package org.pgregent.operations.pooler;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.util.Base64;
import javax.crypto.Mac;
import javax.crypto.SecretKeyFactory;
import javax.crypto.spec.PBEKeySpec;
import javax.crypto.spec.SecretKeySpec;

/** Speaks PostgreSQL's protocol itself, because drivers refuse to send what an attacker sends. */
final class WireClient implements AutoCloseable {

    private static final int PROTOCOL_3 = 3 << 16;
    private static final int TIMEOUT_MILLIS = 60_000;

    record Message(char type, String body) {

        boolean isError() {
            return type == 'E';
        }
    }

    private final Socket socket;
    private final DataInputStream input;

    WireClient(int port) throws IOException {
        socket = new Socket(InetAddress.getLoopbackAddress(), port);
        socket.setSoTimeout(TIMEOUT_MILLIS);
        input = new DataInputStream(socket.getInputStream());
    }

    /** Sends a startup packet with these names and values, and returns the first answer. */
    Message startUp(String... parameters) throws IOException {
        byte[] body = (String.join("\0", parameters) + "\0\0").getBytes(UTF_8);
        int length = body.length + 8;
        write(ByteBuffer.allocate(length).putInt(length).putInt(PROTOCOL_3).put(body));
        return read();
    }

    /** Returns whether the server accepts the password in a SCRAM exchange (RFC 5802). */
    boolean authenticates(String user, String password) throws IOException, GeneralSecurityException {
        if (startUp("user", user, "database", "postgres").isError()) {
            return false;
        }
        String first = "n=,r=nonce";
        Message challenge = answer("SCRAM-SHA-256\0" + "\0\0\0" + (char) (first.length() + 3) + "n,," + first);
        if (challenge.isError()) {
            return false;
        }
        String serverFirst = challenge.body().substring(4);
        String[] attributes = serverFirst.split(",", -1);
        byte[] salt = Base64.getDecoder().decode(attributes[1].substring(2));
        int iterations = Integer.parseInt(attributes[2].substring(2));
        byte[] salted = SecretKeyFactory.getInstance("PBKDF2WithHmacSHA256")
                .generateSecret(new PBEKeySpec(password.toCharArray(), salt, iterations, 256))
                .getEncoded();
        byte[] clientKey = hmac(salted, "Client Key");
        byte[] storedKey = MessageDigest.getInstance("SHA-256").digest(clientKey);
        String last = "c=biws," + attributes[0];
        byte[] proof = hmac(storedKey, String.join(",", first, serverFirst, last));
        for (int i = 0; i < proof.length; i++) {
            proof[i] ^= clientKey[i];
        }
        return !answer(last + ",p=" + Base64.getEncoder().encodeToString(proof)).isError();
    }

    private static byte[] hmac(byte[] key, String text) throws GeneralSecurityException {
        Mac mac = Mac.getInstance("HmacSHA256");
        mac.init(new SecretKeySpec(key, "HmacSHA256"));
        return mac.doFinal(text.getBytes(UTF_8));
    }

    private Message answer(String text) throws IOException {
        byte[] body = text.getBytes(UTF_8);
        write(ByteBuffer.allocate(body.length + 5)
                .put((byte) 'p')
                .putInt(body.length + 4)
                .put(body));
        return read();
    }

    private void write(ByteBuffer packet) throws IOException {
        socket.getOutputStream().write(packet.array(), packet.arrayOffset(), packet.capacity());
    }

    private Message read() throws IOException {
        char type = (char) input.readUnsignedByte();
        return new Message(type, new String(input.readNBytes(input.readInt() - 4), UTF_8));
    }

    @Override
    public void close() throws IOException {
        socket.close();
    }
}

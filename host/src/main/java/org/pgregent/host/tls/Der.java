package org.pgregent.host.tls;

import java.io.ByteArrayOutputStream;
import java.security.InvalidKeyException;
import java.util.Arrays;
import java.util.Optional;

/** A minimal DER reader and writer for converting private key formats. It does not interpret the key material. */
final class Der {

    static final int INTEGER = 0x02;
    static final int OCTETS = 0x04;
    static final int NULL = 0x05;
    static final int OID = 0x06;
    static final int SEQUENCE = 0x30;
    static final int CONTEXT_0 = 0xa0;

    private final byte[] bytes;
    private int position;

    Der(byte[] bytes) {
        this.bytes = bytes;
    }

    /** Reads the next element, which must have this tag, and returns its content. */
    byte[] next(int tag) throws InvalidKeyException {
        return optional(tag).orElseThrow(() -> new InvalidKeyException("the private key has an unrecognized format"));
    }

    /** Reads the next DER element if it has this tag and returns its content; otherwise consumes nothing. */
    Optional<byte[]> optional(int tag) throws InvalidKeyException {
        if (position >= bytes.length || (bytes[position] & 0xff) != tag) {
            return Optional.empty();
        }
        int start = position + 2;
        if (start > bytes.length) {
            throw truncated();
        }
        int length = bytes[position + 1] & 0xff;
        if (length > 0x80 && length <= 0x83) {
            int more = length - 0x80;
            if (start + more > bytes.length) {
                throw truncated();
            }
            length = 0;
            for (int i = 0; i < more; i++) {
                length = length << 8 | (bytes[start + i] & 0xff);
            }
            start += more;
        }
        if (start + length > bytes.length) {
            throw truncated();
        }
        position = start + length;
        return Optional.of(Arrays.copyOfRange(bytes, start, position));
    }

    private static InvalidKeyException truncated() {
        return new InvalidKeyException("the private key is truncated");
    }

    static byte[] element(int tag, byte[]... contents) {
        ByteArrayOutputStream all = new ByteArrayOutputStream();
        for (byte[] content : contents) {
            all.writeBytes(content);
        }
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        out.write(tag);
        int length = all.size();
        if (length < 0x80) {
            out.write(length);
        } else if (length < 0x100) {
            out.write(0x81);
            out.write(length);
        } else {
            out.write(0x82);
            out.write(length >> 8);
            out.write(length);
        }
        out.writeBytes(all.toByteArray());
        return out.toByteArray();
    }
}

package org.pgregent.launcher.notify;

import com.sun.jna.LastErrorException;
import com.sun.jna.Native;
import com.sun.jna.NativeLong;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;

/**
 * Sends Unix domain datagrams for sd_notify through JNA, because the JDK does not support them. The systemd-notify
 * program is no substitute, as it works only if the unit allows it. The native library is loaded on first use.
 */
final class UnixDatagram {

    private static final int AF_UNIX = 1;
    private static final int SOCK_DGRAM = 2;
    private static final int LONGEST_PATH = 107;

    static {
        Native.register("c");
    }

    private UnixDatagram() {}

    private static native int socket(int domain, int type, int protocol) throws LastErrorException;

    private static native int sendto(
            int socket, byte[] message, NativeLong length, int flags, byte[] address, int addressLength)
            throws LastErrorException;

    private static native int close(int socket) throws LastErrorException;

    /** Sends the message to a socket path, or to an abstract socket if the address begins with {@code @}. */
    static void send(String address, String message) throws IOException {
        byte[] path = address.getBytes(StandardCharsets.UTF_8);
        if (path.length > LONGEST_PATH || !(address.startsWith("/") || address.startsWith("@"))) {
            throw new IOException("'" + address + "' is not a valid Unix socket address");
        }
        if (path[0] == '@') {
            path[0] = 0;
        }
        byte[] name = ByteBuffer.allocate(2 + path.length)
                .order(ByteOrder.nativeOrder())
                .putShort((short) AF_UNIX)
                .put(path)
                .array();
        byte[] bytes = message.getBytes(StandardCharsets.UTF_8);
        try {
            int socket = socket(AF_UNIX, SOCK_DGRAM, 0);
            try {
                sendto(socket, bytes, new NativeLong(bytes.length), 0, name, name.length);
            } finally {
                close(socket);
            }
        } catch (LastErrorException e) {
            throw new IOException(address + ": " + e.getMessage(), e);
        }
    }
}

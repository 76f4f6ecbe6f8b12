package org.pgregent.host.net;

import java.net.InetAddress;
import java.nio.ByteBuffer;

/**
 * The unit by which connections are limited: an IPv4 address, or an IPv6 /64 network, because a single host can use
 * every address of such a network. For the same reason, all loopback addresses except 127.0.0.1 count as one source.
 */
record Source(int length, long prefix) {

    static Source of(InetAddress address) {
        if (address.isLoopbackAddress() && !address.getHostAddress().equals("127.0.0.1")) {
            return new Source(0, 0);
        }
        ByteBuffer bytes = ByteBuffer.wrap(address.getAddress());
        return new Source(bytes.capacity(), bytes.capacity() == Integer.BYTES ? bytes.getInt() : bytes.getLong());
    }
}

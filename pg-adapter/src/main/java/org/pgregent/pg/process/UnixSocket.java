package org.pgregent.pg.process;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.Proxy;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedSelectorException;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;

/** Adapts a Unix-domain {@link SocketChannel} to the JDBC driver's {@link Socket} API, and adds timeouts. */
final class UnixSocket extends Socket {

    private static final int BUFFER = 65_536;

    private final SocketChannel channel;
    private final Selector readable;
    private final Selector writable;
    private volatile int timeoutMillis;

    UnixSocket(SocketChannel channel) throws IOException {
        super(Proxy.NO_PROXY);
        this.channel = channel;
        channel.configureBlocking(false);
        this.readable = Selector.open();
        this.writable = Selector.open();
        channel.register(readable, SelectionKey.OP_READ);
        channel.register(writable, SelectionKey.OP_WRITE);
    }

    @Override
    public InputStream getInputStream() {
        return new InputStream() {
            @Override
            public int read() throws IOException {
                byte[] one = new byte[1];
                return read(one, 0, 1) < 0 ? -1 : one[0] & 0xff;
            }

            @Override
            public int read(byte[] bytes, int offset, int length) throws IOException {
                ByteBuffer buffer = ByteBuffer.wrap(bytes, offset, length);
                long started = System.nanoTime();
                int count = channel.read(buffer);
                while (count == 0 && length > 0) {
                    await(readable, started);
                    count = channel.read(buffer);
                }
                return count;
            }
        };
    }

    @Override
    public OutputStream getOutputStream() {
        return new OutputStream() {
            @Override
            public void write(int value) throws IOException {
                write(new byte[] {(byte) value}, 0, 1);
            }

            @Override
            public void write(byte[] bytes, int offset, int length) throws IOException {
                ByteBuffer buffer = ByteBuffer.wrap(bytes, offset, length);
                long started = System.nanoTime();
                while (buffer.hasRemaining()) {
                    if (channel.write(buffer) == 0) {
                        await(writable, started);
                    }
                }
            }
        };
    }

    private void await(Selector selector, long started) throws IOException {
        int limit = timeoutMillis;
        long left = limit - (System.nanoTime() - started) / 1_000_000;
        if (limit > 0 && left <= 0) {
            throw new SocketTimeoutException("PostgreSQL did not respond within " + limit + " ms");
        }
        try {
            selector.select(limit == 0 ? 0 : left);
            selector.selectedKeys().clear();
        } catch (ClosedSelectorException e) {
            throw new IOException("the socket was closed while waiting for PostgreSQL", e);
        }
        if (Thread.currentThread().isInterrupted()) {
            // Give up, because select() returns at once on an interrupted thread, and the caller would loop forever.
            close();
            throw new IOException("interrupted while waiting for PostgreSQL");
        }
    }

    /** Closes the socket. Any thread may call this; a thread blocked in a read or write wakes up and fails. */
    @Override
    public synchronized void close() throws IOException {
        channel.close();
        readable.close();
        writable.close();
    }

    @Override
    public boolean isClosed() {
        return !channel.isOpen();
    }

    @Override
    public boolean isConnected() {
        return true;
    }

    @Override
    public synchronized void setSoTimeout(int millis) {
        timeoutMillis = millis;
    }

    @Override
    public synchronized int getSoTimeout() {
        return timeoutMillis;
    }

    // The following TCP options do not apply to a Unix-domain socket, but the JDBC driver uses them anyway.

    @Override
    public void setTcpNoDelay(boolean on) {}

    @Override
    public boolean getTcpNoDelay() {
        return true;
    }

    @Override
    public void setKeepAlive(boolean on) {}

    @Override
    public boolean getKeepAlive() {
        return false;
    }

    @Override
    public void setSendBufferSize(int size) {}

    @Override
    public int getSendBufferSize() {
        return BUFFER;
    }

    @Override
    public void setReceiveBufferSize(int size) {}

    @Override
    public int getReceiveBufferSize() {
        return BUFFER;
    }
}

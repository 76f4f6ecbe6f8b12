package org.pgregent.pg.sql;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.net.SocketAddress;
import java.util.Properties;
import javax.net.SocketFactory;
import org.postgresql.Driver;

/** Gives pgjdbc sockets that bypass the SOCKS proxy of an application that embeds the agent. */
public final class DirectSocketFactory extends SocketFactory {

    /** Adds this factory to the properties of a connection. */
    public static void use(Properties connection) {
        if (isVisibleToDriver()) {
            connection.setProperty("socketFactory", DirectSocketFactory.class.getName());
        }
    }

    /** Whether pgjdbc can load this class. In an application server, it may use a different class loader. */
    private static boolean isVisibleToDriver() {
        try {
            return Class.forName(DirectSocketFactory.class.getName(), false, Driver.class.getClassLoader())
                    == DirectSocketFactory.class;
        } catch (ClassNotFoundException e) {
            return false;
        }
    }

    @Override
    public Socket createSocket() {
        return new DirectSocket();
    }

    @Override
    public Socket createSocket(String host, int port) {
        throw new UnsupportedOperationException("pgjdbc connects its sockets itself");
    }

    @Override
    public Socket createSocket(String host, int port, InetAddress local, int localPort) {
        throw new UnsupportedOperationException("pgjdbc connects its sockets itself");
    }

    @Override
    public Socket createSocket(InetAddress host, int port) {
        throw new UnsupportedOperationException("pgjdbc connects its sockets itself");
    }

    @Override
    public Socket createSocket(InetAddress host, int port, InetAddress local, int localPort) {
        throw new UnsupportedOperationException("pgjdbc connects its sockets itself");
    }

    /** Ignores the JVM's SOCKS proxy. If a proxy is set, pgjdbc skips the DNS lookup, so this class does it. */
    private static final class DirectSocket extends Socket {

        DirectSocket() {
            super(Proxy.NO_PROXY);
        }

        @Override
        public void connect(SocketAddress server, int timeout) throws IOException {
            if (server instanceof InetSocketAddress named && named.isUnresolved()) {
                super.connect(new InetSocketAddress(named.getHostString(), named.getPort()), timeout);
            } else {
                super.connect(server, timeout);
            }
        }
    }
}

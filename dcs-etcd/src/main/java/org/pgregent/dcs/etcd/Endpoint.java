package org.pgregent.dcs.etcd;

import java.net.URI;
import org.pgregent.dcs.spi.HostPort;

record Endpoint(String host, int port, boolean tls) {

    static final int DEFAULT_PORT = 2379;

    Endpoint {
        if (host.isBlank() || host.matches(".*[\\s/@?#].*")) {
            throw new IllegalArgumentException("'" + host + "' is not a valid host name");
        }
        if (port < 1 || port > 65535) {
            throw new IllegalArgumentException("the port must be between 1 and 65535, but is " + port);
        }
    }

    static Endpoint parse(String text, int defaultPort, boolean tls) {
        if (text.contains("://") || text.contains("@")) {
            throw new IllegalArgumentException("expected host:port, but found a URL or credentials");
        }
        HostPort address = HostPort.parse(text, defaultPort);
        return new Endpoint(address.host(), address.port(), tls);
    }

    static Endpoint of(URI uri) {
        if (uri.getRawAuthority() == null || uri.getScheme() == null) {
            throw new IllegalArgumentException("the URL has no scheme or no host");
        }
        boolean tls = uri.getScheme().equals("https");
        if (!tls && !uri.getScheme().equals("http")) {
            throw new IllegalArgumentException("the URL must begin with http:// or https://");
        }
        String authority = uri.getRawAuthority();
        return parse(uri.getHost() == null ? authority : authority.replaceFirst(".*@", ""), DEFAULT_PORT, tls);
    }

    /**
     * Whether gRPC and the JDK's HTTP client reject the host name. Docker Compose generates such names, like etcd_1.
     */
    boolean needsAddress() {
        return host.contains("_");
    }

    String authority() {
        return new HostPort(host, port).toString();
    }

    URI page(String path) {
        return URI.create(this + path);
    }

    @Override
    public String toString() {
        return (tls ? "https://" : "http://") + authority();
    }
}

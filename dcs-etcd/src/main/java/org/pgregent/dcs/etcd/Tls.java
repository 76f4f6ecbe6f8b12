package org.pgregent.dcs.etcd;

import io.grpc.netty.GrpcSslContexts;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslContextBuilder;
import io.netty.handler.ssl.SslProvider;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;
import javax.net.ssl.SSLException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.host.tls.ReloadingTls;
import org.pgregent.host.tls.TlsFiles;

/**
 * The TLS files of the etcd client. Replaced files are used for new connections. An established connection is kept,
 * because etcd may not trust them yet.
 */
final class Tls {

    private final String section;
    private final Optional<Path> cacert;
    private final Optional<Path> cert;
    private final Optional<Path> key;
    private Optional<ReloadingTls> loaded = Optional.empty();

    Tls(String section, Optional<Path> cacert, Optional<Path> cert, Optional<Path> key) {
        this.section = section;
        this.cacert = cacert;
        this.cert = cert;
        this.key = key;
    }

    Optional<Path> cacert() {
        return cacert;
    }

    Optional<Path> cert() {
        return cert;
    }

    boolean hasFiles() {
        return cacert.isPresent() || cert.isPresent() || key.isPresent();
    }

    /**
     * All connections share one instance, which keeps the last valid files, so that a failed renewal prevents no
     * reconnect.
     */
    synchronized ReloadingTls read() throws DcsRefusedException {
        try {
            if (loaded.isEmpty()) {
                loaded = Optional.of(ReloadingTls.of(new TlsFiles(cacert, cert, key, Optional.empty(), true)));
            }
            return loaded.get();
        } catch (IOException e) {
            throw new DcsRefusedException(
                    section + ".cacert, " + section + ".cert or " + section + ".key cannot be used: " + e.getMessage()
                            + "; specify PEM files, with an unencrypted private key",
                    e);
        }
    }

    SslContext load() throws DcsRefusedException {
        ReloadingTls read = read();
        try {
            return GrpcSslContexts.configure(SslContextBuilder.forClient(), SslProvider.JDK)
                    .trustManager(read.trustManager())
                    .keyManager(read.keyManager())
                    .build();
        } catch (SSLException e) {
            throw new DcsRefusedException(section + ": could not initialize TLS with this JDK: " + e.getMessage(), e);
        }
    }
}

package org.pgregent.dcs.etcd;

import io.grpc.netty.GrpcSslContexts;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslContextBuilder;
import io.netty.handler.ssl.SslProvider;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import javax.net.ssl.SSLException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.tls.ReloadingTls;
import org.pgregent.dcs.spi.tls.TlsFiles;

/** The TLS files of the etcd client. They may be replaced at run time when a certificate is renewed. */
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

    /** Returns a fingerprint that changes when one of the files is modified, replaced or deleted. */
    String fingerprint() {
        List<String> states = Stream.of(cacert, cert, key)
                .flatMap(Optional::stream)
                .map(Tls::fingerprint)
                .toList();
        return String.join(",", states);
    }

    private static String fingerprint(Path file) {
        try {
            // Follow symbolic links: certificates are often renewed by changing a link's target.
            BasicFileAttributes attributes = Files.readAttributes(file, BasicFileAttributes.class);
            return attributes.lastModifiedTime() + "/" + attributes.size() + "/" + attributes.fileKey();
        } catch (IOException gone) {
            return "unreadable";
        }
    }

    /** All connections share one instance, which keeps the last valid files, so that a failed renewal prevents no reconnect. */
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

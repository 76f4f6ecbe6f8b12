package org.pgregent.rest.health;

import static org.pgregent.rest.health.Finding.warning;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.pgregent.config.Renewal;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.NodeName;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.tls.PemFile;
import org.pgregent.rest.health.Finding.Check;

/** Finds certificates that expire soon, or whose renewal has failed. */
final class CertificateChecks {
    private static final int CERTIFICATE_WARNING_DAYS = 30;
    private static final int CERTIFICATE_CRITICAL_DAYS = 7;

    private static final Set<String> CERTIFICATE_KEYS =
            Set.of("certfile", "cafile", "cert", "cacert", "sslcert", "sslrootcert");

    private CertificateChecks() {}

    /** A witness has no REST API, so the others check the certificate that its DCS server presents. */
    static List<Finding> witnesses(List<Dcs.Server> servers, ClusterView cluster, Instant now) {
        return servers.stream()
                .filter(server -> !server.embedded())
                .flatMap(server -> server.certificate().stream())
                .filter(certificate -> Renewal.hasFailed(certificate, now))
                .flatMap(certificate -> Stream.of(
                                certificate.getSubjectX500Principal().getName().replaceFirst("^CN=", ""))
                        .filter(node -> cluster.members().stream()
                                .noneMatch(member -> member.name().value().equals(node)))
                        .map(node -> notRenewed("of " + node, certificate, now, "on a database node, and then there")))
                .toList();
    }

    private static Finding notRenewed(String which, X509Certificate certificate, Instant now, String where) {
        Instant expiry = certificate.getNotAfter().toInstant();
        return new Finding(
                Check.CERTIFICATE,
                Duration.between(now, expiry).toDays() < CERTIFICATE_CRITICAL_DAYS,
                "The certificate %s was not renewed automatically, and %s at %s"
                        .formatted(which, expiry.isBefore(now) ? "expired" : "expires", expiry),
                "Run 'regent renew' %s. 'systemctl status pgregent-renew.timer pgregent-renew' shows the cause"
                        .formatted(where));
    }

    /** Returns the certificate files of all sections. Some DCS sections also accept other values under these keys. */
    static Stream<Path> certificateFiles(Map<?, ?> section) {
        return section.entrySet().stream()
                .flatMap(entry -> entry.getValue() instanceof Map<?, ?> nested
                        ? certificateFiles(nested)
                        : entry.getValue() instanceof String file
                                        && CERTIFICATE_KEYS.contains(String.valueOf(entry.getKey()))
                                ? Stream.of(Path.of(file)).filter(Files::isRegularFile)
                                : Stream.empty());
    }

    /** Checks the first certificate of a chain, or the latest one of a file of CAs, which may keep expired ones. */
    static Optional<Finding> certificate(NodeName name, Path file, Instant now) {
        try {
            List<X509Certificate> all = PemFile.read(file).certificates();
            if (Renewal.hasFailed(all.get(0), now)) {
                return Optional.of(notRenewed(file + " on " + name, all.get(0), now, "there"));
            }
            Instant expiry = all.stream()
                    .limit(all.get(0).getBasicConstraints() < 0 ? 1 : all.size())
                    .map(certificate -> certificate.getNotAfter().toInstant())
                    .max(Comparator.naturalOrder())
                    .orElseThrow();
            long days = Duration.between(now, expiry).toDays();
            return days >= CERTIFICATE_WARNING_DAYS
                    ? Optional.empty()
                    : Optional.of(
                            new Finding(
                                    Check.CERTIFICATE,
                                    days < CERTIFICATE_CRITICAL_DAYS,
                                    "The certificate %s on %s %s at %s"
                                            .formatted(
                                                    file, name, expiry.isBefore(now) ? "expired" : "expires", expiry),
                                    "Replace it and run 'regentctl reload', or if it is the CA of 'regent init', run 'regent rotate'"));
        } catch (IOException e) {
            return Optional.of(warning(
                    Check.CERTIFICATE,
                    "%s cannot check a certificate: %s".formatted(name, e.getMessage()),
                    "Replace the file"));
        }
    }
}

package org.pgregent.dcs.zookeeper;

import java.io.EOFException;
import java.io.IOException;
import java.net.ConnectException;
import java.net.SocketTimeoutException;
import java.net.UnknownHostException;
import java.security.cert.CertPathBuilderException;
import java.security.cert.CertPathValidatorException;
import java.security.cert.CertificateException;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import javax.net.ssl.SSLException;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.dcs.zookeeper.ConnectionDiagnostics.Finding;
import org.pgregent.host.tls.CertificateDates;

/** Probes each ZooKeeper server once to find out why it cannot be used, and suggests a remedy. */
final class ServerProbe implements Supplier<Finding> {

    private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(1);
    private static final char TLS_ALERT = 21;

    private final ZooKeeperSettings settings;
    private final Optional<ZooKeeperTls> tls;

    ServerProbe(ZooKeeperSettings settings, Optional<ZooKeeperTls> tls) {
        this.settings = settings;
        this.tls = tls;
    }

    @Override
    public Finding get() {
        List<Finding> all = settings.hosts().stream().map(this::probe).toList();
        return new Finding(
                all.stream().allMatch(Finding::permanent),
                all.stream().map(Finding::text).distinct().collect(Collectors.joining("; ")));
    }

    private Finding probe(HostPort server) {
        try {
            String answer = ServerStatus.query(server, tls, Math.toIntExact(PROBE_TIMEOUT.toMillis()));
            if (answer.contains("Mode: ")) {
                return temporary(server + " is serving requests, but has not accepted our session yet");
            }
            if (answer.contains("not currently serving")) {
                return temporary(server + " has no quorum: start more ZooKeeper servers, or check its log");
            }
            if (answer.isEmpty() || answer.charAt(0) == TLS_ALERT) {
                return temporary(server + " requires TLS or has reached its connection limit: " + useTls()
                        + ", or check the server's log");
            }
            return temporary(server + " responds, but has not accepted our session yet");
        } catch (UnknownHostException e) {
            return temporary(servers() + " contains " + server
                    + ", which cannot be resolved: correct the host name or its DNS entry");
        } catch (ConnectException e) {
            return temporary("nothing listens at " + server + ": start the server, or correct " + servers());
        } catch (SocketTimeoutException e) {
            return temporary("no answer from " + server + " within " + PROBE_TIMEOUT.toMillis()
                    + " ms: check the server and the network"
                    + (tls.isPresent() ? "" : ", or " + useTls() + " if that port requires TLS"));
        } catch (SSLException e) {
            return ofTls(server, e);
        } catch (IOException e) {
            return temporary(server + " cannot be used: " + e.getMessage());
        }
    }

    private Finding ofTls(HostPort server, SSLException e) {
        String message = String.valueOf(e.getMessage());
        String lowerCase = message.toLowerCase(Locale.ROOT);
        if (CertificateDates.isExpiry(e)) {
            // Treat the error as temporary, so that the agent keeps running. It can then report the cause, and
            // reconnects once the certificate has been renewed.
            return temporary("the certificate of " + server + " has expired: renew it");
        }
        if (lowerCase.contains("no subject alternative") || lowerCase.contains("no name matching")) {
            return permanent("the certificate of " + server + " does not match the host name (" + message
                    + "): use a name from the" + " certificate in " + servers() + ", or issue another certificate");
        }
        if (isCausedBy(e, CertPathBuilderException.class)
                || lowerCase.contains("chain")
                || lowerCase.contains("signature")) {
            return permanent("the certificate of " + server + " is not signed by " + describeCa() + ": specify the CA"
                    + " that signed it in " + key("cacert"));
        }
        if (isCausedBy(e, CertPathValidatorException.class) || isCausedBy(e, CertificateException.class)) {
            return permanent("the certificate of " + server + " is not valid (" + message + "): renew it");
        }
        if (lowerCase.contains("received fatal alert")
                && (lowerCase.contains("certificate") || lowerCase.contains("unknown_ca"))) {
            return permanent(server + " rejected the client certificate (" + message
                    + "): specify a certificate that the server trusts in " + key("cert") + " and " + key("key"));
        }
        if (lowerCase.contains("unsupported or unrecognized") || isCausedBy(e, EOFException.class)) {
            return temporary(server + " does not use TLS: "
                    + (settings.ownsTree()
                            ? "set " + ofTls() + " on that server's agent too, or remove them here"
                            : "use its secureClientPort in " + servers() + ", or set " + key("use_ssl") + " to false"));
        }
        return temporary("the TLS connection to " + server + " failed: " + message);
    }

    private String describeCa() {
        return tls.flatMap(files -> files.settings().files().trusted())
                .map(file -> key("cacert") + " '" + file + "'")
                .orElse("any CA in the JDK's trust store");
    }

    private String useTls() {
        return settings.ownsTree() ? "set " + ofTls() : "set " + key("use_ssl") + " to true";
    }

    private String ofTls() {
        return key("cacert") + ", .cert and .key";
    }

    private String servers() {
        return key(settings.ownsTree() ? "servers" : "hosts");
    }

    private String key(String name) {
        return settings.section() + (settings.ownsTree() ? ".embedded." : ".") + name;
    }

    private static boolean isCausedBy(Throwable e, Class<? extends Throwable> kind) {
        for (Throwable cause = e.getCause(); cause != null; cause = cause.getCause()) {
            if (kind.isInstance(cause)) {
                return true;
            }
        }
        return false;
    }

    private static Finding temporary(String text) {
        return new Finding(false, text);
    }

    private static Finding permanent(String text) {
        return new Finding(true, text);
    }
}

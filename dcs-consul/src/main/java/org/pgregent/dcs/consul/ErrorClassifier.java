package org.pgregent.dcs.consul;

import java.net.ConnectException;
import java.net.http.HttpConnectTimeoutException;
import java.nio.channels.UnresolvedAddressException;
import java.security.cert.CertificateException;
import java.util.Set;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLHandshakeException;
import org.jspecify.annotations.Nullable;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsUnavailableException;

/** Maps Consul's error responses and connection failures to the matching {@link DcsException} subclass. */
record ErrorClassifier(ConsulSettings settings) {

    /** Error texts that, if matched exactly, prove that no Consul server has processed the request. */
    private static final Set<String> NOT_PROCESSED =
            Set.of("No cluster leader", "rpc error making call: No cluster leader", "No known Consul servers");

    /** Returns the exception for an HTTP error response; {@code isWrite} is true if the request was a write. */
    DcsException failure(int status, String body, boolean isWrite) {
        String text = body.strip();
        String message = "Consul at " + settings.address() + " returned HTTP " + status + ": " + text;
        if (status == 403 || status == 401 || deniesPermission(text)) {
            return new DcsRefusedException(message + "; check " + settings.section()
                    + ".token: it needs write access to the cluster's key_prefix,"
                    + " to the session of the Consul node, and"
                    + " to the service if register_service is enabled");
        }
        if (status == 500 && text.contains("No path to datacenter")) {
            return new DcsRefusedException(message + "; check " + settings.section() + ".dc");
        }
        if (status == 400 && text.contains("HTTP request to an HTTPS server")) {
            return new DcsRefusedException(message + "; set " + settings.section() + ".scheme to https");
        }
        if (status == 413) {
            return new DcsRefusedException(message);
        }
        boolean notProcessed = status == 500 && NOT_PROCESSED.contains(text);
        if (status == 429 || notProcessed) {
            return new DcsUnavailableException(message);
        }
        if (status >= 300 && status < 500) {
            return new DcsRefusedException(message + "; check that this address belongs to a Consul agent");
        }
        return isWrite ? new DcsIndeterminateException(message) : new DcsUnavailableException(message);
    }

    static boolean deniesPermission(String text) {
        return text.contains("Permission denied") || text.contains("ACL not found");
    }

    DcsException failure(Throwable failure, boolean isWrite) {
        String at = settings.address().toString();
        if (failure instanceof ConnectException
                || failure instanceof HttpConnectTimeoutException
                || findCause(failure, UnresolvedAddressException.class) != null) {
            return new DcsUnavailableException(
                    "could not connect to Consul at " + at + " (" + reason(failure) + ")", failure);
        }
        if (failure instanceof SSLException) {
            return tlsFailure(failure, isWrite);
        }
        String what = "the connection to Consul at " + at + " was lost (" + reason(failure) + ")";
        return isWrite ? new DcsIndeterminateException(what, failure) : new DcsUnavailableException(what, failure);
    }

    private DcsException tlsFailure(Throwable failure, boolean isWrite) {
        String section = settings.section();
        Throwable certificate = findCause(failure, CertificateException.class);
        if (certificate != null) {
            return new DcsRefusedException(
                    "the certificate of Consul at " + settings.address() + " failed verification ("
                            + reason(certificate) + "); check " + section
                            + ".cacert, and that the certificate is valid for this host name",
                    failure);
        }
        String text = String.valueOf(failure.getMessage());
        if (text.contains("ecognized SSL message")) {
            return new DcsRefusedException(
                    "Consul at " + settings.address() + " does not use TLS on this port; set " + section
                            + ".scheme to http, or use Consul's HTTPS port",
                    failure);
        }
        boolean certificateAlert = text.contains("Received fatal alert") && text.contains("certificate");
        if (certificateAlert || text.contains("unknown_ca")) {
            return new DcsRefusedException(
                    "Consul at " + settings.address() + " rejected the client certificate (" + text + "); check "
                            + section + ".cert and " + section + ".key",
                    failure);
        }
        String what = "the TLS connection to Consul at " + settings.address() + " failed (" + text + ")";
        return !isWrite || failure instanceof SSLHandshakeException
                ? new DcsUnavailableException(what, failure)
                : new DcsIndeterminateException(what, failure);
    }

    private static String reason(Throwable failure) {
        Throwable deepest = failure;
        while (deepest.getCause() != null) {
            deepest = deepest.getCause();
        }
        return deepest.getMessage() == null ? deepest.getClass().getSimpleName() : deepest.getMessage();
    }

    private static @Nullable Throwable findCause(@Nullable Throwable failure, Class<? extends Throwable> kind) {
        for (Throwable each = failure; each != null; each = each.getCause()) {
            if (kind.isInstance(each)) {
                return each;
            }
        }
        return null;
    }
}

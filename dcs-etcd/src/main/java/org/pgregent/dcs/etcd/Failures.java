package org.pgregent.dcs.etcd;

import io.grpc.Status;
import java.security.cert.CertificateException;
import java.security.cert.CertificateExpiredException;
import java.util.Locale;
import java.util.Optional;
import javax.net.ssl.SSLException;
import org.jspecify.annotations.Nullable;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsUnavailableException;

/** Classifies the errors of etcd, gRPC and TLS, and converts them into DCS exceptions. */
final class Failures {

    private final EtcdSettings settings;

    Failures(EtcdSettings settings) {
        this.settings = settings;
    }

    /** Returns whether etcd rejected the token. The request then had no effect and may be retried. */
    static boolean isTokenInvalid(AttemptFailedException failure) {
        return hasMessage(failure, "invalid auth token") || hasMessage(failure, "revision of auth store is old");
    }

    static boolean isAuthOff(AttemptFailedException failure) {
        return hasMessage(failure, "authentication is not enabled");
    }

    static boolean isLeaseGone(AttemptFailedException failure) {
        return hasMessage(failure, "requested lease not found");
    }

    /** Returns the exception for a request that etcd rejected without executing it; empty for other failures. */
    Optional<DcsException> rejection(
            AttemptFailedException failure, String operation, Optional<EtcdSettings.Login> credentials) {
        String section = settings.section();
        String user = credentials.map(login -> "'" + login.user() + "'").orElse("not set");
        if (hasMessage(failure, "invalid user ID or password")) {
            return refused(
                    failure,
                    section + ".username is " + user
                            + ", and etcd rejected the credentials;"
                            + " set username and password to those of an etcd user");
        }
        if (hasMessage(failure, "user name is empty")) {
            return refused(
                    failure,
                    section
                            + ".username is missing, but etcd requires authentication;"
                            + " set username and password of a user who may"
                            + " read and write the cluster's keys");
        }
        if (hasMessage(failure, "permission denied")) {
            return refused(
                    failure,
                    section + ".username is " + user + ", and etcd denied permission to " + operation
                            + "; grant that user's role readwrite on the prefix of the cluster's keys");
        }
        if (hasMessage(failure, "request is too large") || hasMessage(failure, "message larger than max")) {
            return refused(
                    failure,
                    operation
                            + ": the request is too large for etcd;"
                            + " raise --max-request-bytes on the servers, or reduce the value's size");
        }
        if (failure.status().getCode() == Status.Code.UNIMPLEMENTED) {
            return refused(
                    failure, operation + ": the server does not support this request; etcd 3.4 or later is needed");
        }
        if (hasMessage(failure, "too large lease TTL")) {
            return refused(failure, operation + ": the lease is longer than etcd allows; lower ttl");
        }
        if (hasMessage(failure, "database space exceeded")) {
            return Optional.of(new DcsUnavailableException(
                    operation
                            + ": etcd's database is full;"
                            + " compact and defragment it, then disarm the alarm (etcdctl alarm"
                            + " disarm)",
                    failure));
        }
        if (hasMessage(failure, "too many requests")) {
            return Optional.of(
                    new DcsUnavailableException(operation + ": etcd is overloaded (too many requests)", failure));
        }
        return Optional.empty();
    }

    /** Returns the exception for a TLS error with this server that a retry cannot fix; empty for any other failure. */
    Optional<DcsRefusedException> tls(AttemptFailedException failure, Endpoint server) {
        String section = settings.section();
        String where = section + "." + settings.hostsKey() + ": the server " + server.authority();
        SSLException ssl = find(failure, SSLException.class);
        if (ssl == null) {
            return Optional.empty();
        }
        String all = messages(ssl);
        if (ssl.getClass().getSimpleName().equals("NotSslRecordException")) {
            return refusedTls(ssl, where + " does not use TLS; set " + section + ".protocol to http");
        }
        if (all.contains("no subject alternative") || all.contains("no name matching")) {
            return refusedTls(
                    ssl,
                    where
                            + " has a certificate for another name;"
                            + " use a host name from the certificate, or reissue it for this host");
        }
        if (find(ssl, CertificateExpiredException.class) != null || all.contains("validity check failed")) {
            return refusedTls(
                    ssl,
                    where
                            + " has a certificate that has expired or is not yet valid;"
                            + " renew it, or correct the system clock");
        }
        if (all.contains("keyusage does not allow")) {
            return refusedTls(ssl, where + " has a certificate whose keyUsage lacks digitalSignature; reissue it");
        }
        if (find(ssl, CertificateException.class) != null || all.contains("pkix path")) {
            return refusedTls(
                    ssl,
                    where + " has a certificate that cannot be verified with " + section + ".cacert ("
                            + settings.tls()
                                    .cacert()
                                    .map(Object::toString)
                                    .orElse("not set: using the JDK's default CAs")
                            + "); set cacert to the CA that issued the certificate");
        }
        if (isClientCertificateRejected(all)) {
            return refusedTls(
                    ssl,
                    where + " does not accept " + section + ".cert ("
                            + settings.tls().cert().map(Object::toString).orElse("not set")
                            + "); set cert and key to a client certificate from a CA that the server trusts");
        }
        return Optional.empty();
    }

    static boolean isClientCertificateRejected(String messages) {
        return messages.contains("fatal alert")
                && (messages.contains("certificate")
                        || messages.contains("unknown_ca")
                        || messages.contains("decrypt_error"));
    }

    private static Optional<DcsException> refused(AttemptFailedException failure, String message) {
        return Optional.of(new DcsRefusedException(message, failure));
    }

    private static Optional<DcsRefusedException> refusedTls(SSLException ssl, String message) {
        return Optional.of(new DcsRefusedException(message, ssl));
    }

    private static boolean hasMessage(AttemptFailedException failure, String fragment) {
        return messages(failure).contains(fragment.toLowerCase(Locale.ROOT));
    }

    /** Joins the messages of the whole cause chain, because authentication errors appear only as a cause. */
    static String messages(Throwable failure) {
        StringBuilder all = new StringBuilder();
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            all.append(cause.getMessage()).append('\n');
        }
        return all.toString().toLowerCase(Locale.ROOT);
    }

    static <E extends Throwable> @Nullable E find(Throwable failure, Class<E> kind) {
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            if (kind.isInstance(cause)) {
                return kind.cast(cause);
            }
        }
        return null;
    }

    /** Returns the innermost cause's message, such as "Connection refused" rather than "io exception". */
    static String reason(AttemptFailedException failure) {
        Throwable last = failure;
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            if (cause.getMessage() != null) {
                last = cause;
            }
        }
        String text = String.valueOf(last.getMessage());
        return text.length() > 200 ? text.substring(0, 200) + "..." : text;
    }
}

package org.pgregent.config;

import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;

/** The schedule on which a daily timer renews the certificates of a cluster that {@code regent init} created. */
public final class Renewal {

    /** The organization in the name of such a cluster's CA. */
    public static final String ORGANIZATION = "O=pgregent CA";

    private static final Duration BEFORE_EXPIRY = Duration.ofDays(730);

    /** A witness needs two runs of the timer, and a machine may be off for some days. */
    private static final Duration GRACE = Duration.ofDays(7);

    private Renewal() {}

    public static boolean isDue(X509Certificate certificate, Instant now) {
        return now.plus(BEFORE_EXPIRY).isAfter(certificate.getNotAfter().toInstant());
    }

    /** Returns whether the timer should have replaced this certificate by now, whether it failed or never ran. */
    public static boolean hasFailed(X509Certificate certificate, Instant now) {
        return certificate.getBasicConstraints() < 0
                && certificate.getIssuerX500Principal().getName().contains(ORGANIZATION)
                && isDue(certificate, now.minus(GRACE));
    }
}

package org.pgregent.config;

import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;

/** The schedule on which a daily timer renews the certificates of a cluster that {@code regent init} created. */
public final class Renewal {

    /** The organization in the subject name of a CA that {@code regent init} has created. */
    public static final String ORGANIZATION = "O=pgregent CA";

    private static final Duration BEFORE_EXPIRY = Duration.ofDays(730);

    /**
     * How long a renewal may be overdue before it counts as failed. Renewing a witness's certificate takes two runs of
     * the daily timer, and a machine may be switched off for some days.
     */
    private static final Duration GRACE = Duration.ofDays(7);

    private Renewal() {}

    public static boolean isDue(X509Certificate certificate, Instant now) {
        return now.plus(BEFORE_EXPIRY).isAfter(certificate.getNotAfter().toInstant());
    }

    /** Returns whether the automatic renewal of this certificate is overdue, because the timer failed or never ran. */
    public static boolean hasFailed(X509Certificate certificate, Instant now) {
        return certificate.getBasicConstraints() < 0
                && certificate.getIssuerX500Principal().getName().contains(ORGANIZATION)
                && isDue(certificate, now.minus(GRACE));
    }
}

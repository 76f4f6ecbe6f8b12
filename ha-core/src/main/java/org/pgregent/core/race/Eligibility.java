package org.pgregent.core.race;

import java.util.Optional;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.SyncView;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.race.Objection.Clause;

/**
 * Why one node, taken by itself, may not lead. An election, an order by hand, a hand-over, the second look before a promotion, the REST
 * interface and {@code regentctl explain} ask here; {@link Race} then compares the nodes that may.
 */
public final class Eligibility {

    private Eligibility() {}

    /** All clauses. */
    public static Optional<Objection> objection(Candidate candidate, ClusterView cluster, Settings settings) {
        return unavailable(candidate)
                .or(() -> asynchronous(candidate, cluster, settings))
                .or(() -> misplaced(candidate, cluster, settings))
                .or(() -> lagging(candidate, cluster, settings));
    }

    /** Clauses that do not depend on its WAL. */
    public static Optional<Objection> unavailable(Candidate candidate) {
        if (!candidate.answers()) {
            return objection(Clause.NOT_REACHABLE, "I do not answer", "not reachable");
        }
        if (candidate.tags().noFailover()) {
            return objection(Clause.NOT_ALLOWED, "I am not allowed to promote", "not allowed to promote");
        }
        return candidate.guarded()
                ? Optional.empty()
                : objection(Clause.NO_GUARD, "I have no guard", "not watchdog capable");
    }

    /** In quorum mode a node outside of the key sync may lead with one more vote; {@link Votes} counts them. */
    public static Optional<Objection> asynchronous(Candidate candidate, ClusterView cluster, Settings settings) {
        Optional<SyncView> sync = cluster.bindingSync(settings);
        if (sync.isPresent() && !settings.sync().isQuorum() && !sync.get().isMember(candidate.name())) {
            return objection(
                    Clause.NOT_SYNCHRONOUS,
                    "I am not a synchronous standby" + Votes.remedy(sync.get()),
                    "not a synchronous standby");
        }
        return sync.filter(key -> candidate.freshCopy())
                .flatMap(key -> objection(
                        Clause.FRESH_COPY,
                        "my data was copied anew and has not caught up with a leader" + Votes.remedy(key),
                        "a fresh copy"));
    }

    /** Members of the key sync are not checked for lag and timeline: the one that wins an election has all acknowledged commits. */
    private static boolean isSynchronous(Candidate candidate, ClusterView cluster, Settings settings) {
        return cluster.bindingSync(settings)
                .filter(sync -> sync.isMember(candidate.name()))
                .isPresent();
    }

    /** Refuses a node whose position is unknown, or that is on an older timeline and not in the key sync; for orders by hand, too. */
    public static Optional<Objection> misplaced(Candidate candidate, ClusterView cluster, Settings settings) {
        if (candidate.position().isEmpty()) {
            return objection(Clause.NO_POSITION, "my wal position is not known", "at an unknown position");
        }
        if (candidate.timeline().isEmpty()) {
            return objection(Clause.NO_TIMELINE, "Can not figure out my timeline", "on an unknown timeline");
        }
        Timeline own = candidate.timeline().get();
        // Promoted here, it would begin a timeline that exists already, with other contents.
        return cluster.timeline()
                .filter(last -> own.isBefore(last) && !isSynchronous(candidate, cluster, settings))
                .flatMap(last -> objection(
                        Clause.OLD_TIMELINE,
                        ("My timeline %s is behind last known cluster timeline %s; if no node that has it will ever come back,"
                                        + " delete the history key, and what was written there is lost")
                                .formatted(own, last),
                        "on timeline %s, behind the cluster's timeline %s".formatted(own, last)));
    }

    /** Refuses a node that is more than maximum_lag_on_failover behind and not in the key sync. A manual failover skips this clause. */
    public static Optional<Objection> lagging(Candidate candidate, ClusterView cluster, Settings settings) {
        long lag = lag(candidate, cluster);
        long most = settings.maximumLagOnFailover();
        return lag <= most || isSynchronous(candidate, cluster, settings)
                ? Optional.empty()
                : objection(
                        Clause.LAGGING,
                        "My wal position exceeds maximum replication lag: %d bytes behind the last leader, maximum_lag_on_failover is %d"
                                .formatted(lag, most),
                        "%d bytes behind, and maximum_lag_on_failover is %d".formatted(lag, most));
    }

    /** How many bytes it lacks of what the last leader published. */
    public static long lag(Candidate candidate, ClusterView cluster) {
        return cluster.optime()
                .map(candidate.position().orElse(Lsn.ZERO)::behind)
                .orElse(0L);
    }

    private static Optional<Objection> objection(Clause clause, String byItself, String ofMember) {
        return Optional.of(new Objection(clause, byItself, ofMember));
    }
}

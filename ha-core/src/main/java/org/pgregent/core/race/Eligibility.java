package org.pgregent.core.race;

import java.util.Optional;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.SyncView;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.race.Objection.Clause;

/**
 * Checks whether a single node is eligible to be the leader; {@link PromotionCheck} then compares the eligible nodes.
 */
public final class Eligibility {

    private Eligibility() {}

    public static Optional<Objection> objection(Candidate candidate, ClusterView cluster, Settings settings) {
        return checkPromotable(candidate).or(() -> checkCommits(candidate, cluster, settings));
    }

    /**
     * Returns why the node cannot be promoted, if anything prevents it. Even a manual failover must pass this check.
     */
    public static Optional<Objection> checkPromotable(Candidate candidate) {
        return checkAvailability(candidate).or(() -> checkPosition(candidate));
    }

    /**
     * Returns an objection if the node may lack acknowledged commits. Only the checks that need no answers from other
     * members are made here.
     */
    static Optional<Objection> checkCommits(Candidate candidate, ClusterView cluster, Settings settings) {
        return checkSynchronous(candidate, cluster, settings)
                .or(() -> checkTimeline(candidate, cluster, settings))
                .or(() -> checkFloor(candidate, cluster, settings))
                .or(() -> checkLag(candidate, cluster, settings));
    }

    /**
     * Refuses a node whose WAL ends before the floor, the published position up to which commits were acknowledged. The
     * other checks miss such a node only if its disk was restored or its WAL is damaged.
     */
    static Optional<Objection> checkFloor(Candidate candidate, ClusterView cluster, Settings settings) {
        return cluster.floor(settings)
                .filter(floor -> candidate.lacks(floor, cluster))
                .flatMap(floor -> objection(
                        Clause.BELOW_FLOOR,
                        ("my WAL ends at %s, but commits up to %s were acknowledged,"
                                        + " so I may lack acknowledged commits."
                                        + " Start the member that has them,"
                                        + " or run 'regentctl failover' to accept the loss")
                                .formatted(candidate.reach().orElseThrow(), floor),
                        "without the acknowledged commits up to " + floor));
    }

    public static Optional<Objection> checkAvailability(Candidate candidate) {
        if (!candidate.reachable()) {
            return objection(Clause.NOT_REACHABLE, "this node does not respond", "not reachable");
        }
        if (candidate.tags().noFailover()) {
            return objection(Clause.NOT_ALLOWED, "I am not allowed to promote", "not allowed to promote");
        }
        if (candidate.obstacle().isPresent()) {
            return objection(
                    Clause.CANNOT_BE_PROMOTED,
                    "I am " + candidate.obstacle().get(),
                    candidate.obstacle().get());
        }
        return candidate.guarded()
                ? Optional.empty()
                : objection(Clause.NO_GUARD, "no guard is running on this node", "not watchdog capable");
    }

    /**
     * Refuses a node that may lack synchronous commits. In quorum mode, a node that is not in the /sync key passes
     * here, but needs one additional vote; see {@link Votes}.
     */
    static Optional<Objection> checkSynchronous(Candidate candidate, ClusterView cluster, Settings settings) {
        Optional<SyncView> sync = cluster.bindingSync(settings);
        if (sync.isPresent() && !settings.sync().isQuorum() && !sync.get().isMember(candidate.name())) {
            return objection(
                    Clause.NOT_SYNCHRONOUS,
                    "I am not a synchronous standby" + Votes.remedy(sync.get()),
                    "not a synchronous standby");
        }
        return sync.filter(key -> candidate.catchingUp())
                .flatMap(key -> objection(
                        Clause.NEW_CLONE,
                        "I was cloned and have not caught up with a leader yet" + Votes.remedy(key),
                        "a new clone that has not caught up yet"));
    }

    /**
     * Whether the /sync key lists the candidate. Such a candidate skips the lag and timeline checks, because the
     * comparison with the other members and {@link #checkFloor} are stricter.
     */
    private static boolean isSynchronous(Candidate candidate, ClusterView cluster, Settings settings) {
        return cluster.bindingSync(settings)
                .filter(sync -> sync.isMember(candidate.name()))
                .isPresent();
    }

    private static Optional<Objection> checkPosition(Candidate candidate) {
        if (candidate.position().isEmpty()) {
            return objection(Clause.NO_POSITION, "my WAL position is unknown", "at an unknown WAL position");
        }
        return candidate.timeline().isEmpty()
                ? objection(Clause.NO_TIMELINE, "Can not figure out my timeline", "on an unknown timeline")
                : Optional.empty();
    }

    /** Refuses a node that is on an older timeline and not in the /sync key. */
    static Optional<Objection> checkTimeline(Candidate candidate, ClusterView cluster, Settings settings) {
        Timeline own = candidate.timeline().orElse(new Timeline(1));
        return cluster.timeline()
                .filter(last -> own.isBefore(last) && !isSynchronous(candidate, cluster, settings))
                .flatMap(last -> objection(
                        Clause.OLD_TIMELINE,
                        ("My timeline %s is behind last known cluster timeline %s;"
                                        + " if all nodes on that timeline are lost for good,"
                                        + " run 'regentctl failover', which discards the commits made on that timeline")
                                .formatted(own, last),
                        "on timeline %s, behind the cluster's timeline %s".formatted(own, last)));
    }

    /** Refuses a node outside the /sync key that exceeds maximum_lag_on_failover. A manual failover skips this. */
    public static Optional<Objection> checkLag(Candidate candidate, ClusterView cluster, Settings settings) {
        return checkLag(candidate, lag(candidate, cluster), cluster, settings);
    }

    static Optional<Objection> checkLag(Candidate candidate, long lag, ClusterView cluster, Settings settings) {
        long maxLag = settings.maximumLagOnFailover();
        return lag <= maxLag || isSynchronous(candidate, cluster, settings)
                ? Optional.empty()
                : objection(
                        Clause.LAGGING,
                        ("My wal position exceeds maximum replication lag:"
                                        + " %d bytes behind the last leader, maximum_lag_on_failover is %d")
                                .formatted(lag, maxLag),
                        "%d bytes behind, and maximum_lag_on_failover is %d".formatted(lag, maxLag));
    }

    public static long lag(Candidate candidate, ClusterView cluster) {
        // A site that returns as a standby cluster is rewound, so its last primary's position is on a discarded
        // timeline.
        return cluster.optime()
                .filter(optime -> candidate
                        .timeline()
                        .filter(cluster::isLaterThanLastPrimary)
                        .isEmpty())
                .map(candidate.position().orElse(Lsn.ZERO)::behind)
                .orElse(0L);
    }

    private static Optional<Objection> objection(Clause clause, String ownMessage, String memberPhrase) {
        return Optional.of(new Objection(clause, ownMessage, memberPhrase));
    }
}

package org.pgregent.rest;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.FailedException;
import org.pgregent.admin.model.NewLeader;
import org.pgregent.admin.model.OutcomeUnknownException;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Conversions;
import org.pgregent.core.model.DrainKey;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.Floors.Floor;
import org.pgregent.core.model.MaintenanceMarks;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.ScheduledTime;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.SyncSettings;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.model.WalEnd;
import org.pgregent.core.port.Peers.Peer;
import org.pgregent.core.race.Candidate;
import org.pgregent.core.race.Eligibility;
import org.pgregent.core.race.Objection;
import org.pgregent.rest.RestApi.Reply;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Validates a switchover or failover request in Patroni's order, writes the /failover key and waits for the agents to
 * validate and execute it. Thread-safe; a call may block for the whole switchover.
 */
public final class HandoverApi {

    private static final Logger LOG = LoggerFactory.getLogger(HandoverApi.class);
    private static final Duration POLL = Duration.ofSeconds(1);

    private static final class Refused extends Exception {
        private static final long serialVersionUID = 1L;
        private final int status;

        Refused(int status, String text) {
            super(text);
            this.status = status;
        }
    }

    enum Kind {
        SWITCHOVER("switchover", "Switchover", "switched over", "Switched over"),
        FAILOVER("failover", "Failover", "failed over", "Failed over");

        private final String word;
        private final String title;
        private final String done;
        private final String doneTitle;

        Kind(String word, String title, String done, String doneTitle) {
            this.word = word;
            this.title = title;
            this.done = done;
            this.doneTitle = doneTitle;
        }
    }

    /** A request that has passed validation, with the cluster state that it was validated against. */
    record Admitted(
            Kind kind, FailoverRequest request, ClusterView cluster, Settings settings, List<PeerAnswer> answers) {}

    private final ClusterOperations operations;
    private final Duration shortestTtl;

    HandoverApi(ClusterOperations operations, Duration shortestTtl) {
        this.operations = operations;
        this.shortestTtl = shortestTtl;
    }

    public static HandoverApi over(DcsClusterOperations operations, Duration shortestTtl) {
        return new HandoverApi(operations, shortestTtl);
    }

    Reply submit(String path, Map<String, Object> body) throws InterruptedException {
        Kind kind = path.equals("failover") ? Kind.FAILOVER : Kind.SWITCHOVER;
        Optional<String> leader = text(body, "leader");
        Optional<String> candidate = text(body, "candidate").or(() -> text(body, "member"));
        Optional<String> scheduled = text(body, "scheduled_at");
        boolean drain = text(body, "drain").flatMap(Conversions::bool).orElse(true);
        boolean acceptsLoss = leader.isEmpty()
                && text(body, "accept_data_loss").flatMap(Conversions::bool).orElse(false);
        LOG.info(
                "received {} request with leader={} candidate={} scheduled_at={}",
                kind.word,
                printable(leader.orElse("None")),
                printable(candidate.orElse("None")),
                printable(scheduled.orElse("None")));
        Optional<ClusterView> cluster = operations.read();
        if (cluster.isEmpty()) {
            return Reply.text(503, "the DCS did not answer");
        }
        try {
            Admitted admitted =
                    admit(kind, new FailoverRequest(leader, candidate, scheduled, drain, acceptsLoss), cluster.get());
            if (scheduled.isPresent()) {
                write(admitted.request());
                return Reply.text(202, "Switchover scheduled");
            }
            return Reply.text(200, carryOut(admitted).summary());
        } catch (Refused refused) {
            return Reply.text(refused.status, String.valueOf(refused.getMessage()));
        } catch (AdminException e) {
            return Reply.text(503, String.valueOf(e.getMessage()));
        }
    }

    Admitted admit(FailoverRequest request, ClusterView cluster) throws RefusedException {
        try {
            return admit(request.isSwitchover() ? Kind.SWITCHOVER : Kind.FAILOVER, request, cluster);
        } catch (Refused refused) {
            throw new RefusedException(String.valueOf(refused.getMessage()));
        }
    }

    private Admitted admit(Kind requestedKind, FailoverRequest request, ClusterView cluster) throws Refused {
        Settings settings =
                Settings.from(cluster.config().map(Versioned::value).orElse(new DynamicConfig(Map.of())), shortestTtl);
        Optional<String> at = checkRequest(requestedKind, request, settings.paused());
        Kind kind = requestedKind;
        if (kind == Kind.FAILOVER && request.leader().isPresent()) {
            LOG.warn("received failover request with leader specified - performing switchover instead");
            kind = Kind.SWITCHOVER;
        }
        refuseIf(
                request.leader().isPresent() && request.leader().equals(request.candidate()),
                400,
                "Switchover target and source are the same");
        List<PeerAnswer> answers = at.isEmpty() ? checkCluster(kind, request, cluster) : List.of();
        FailoverRequest submitted =
                new FailoverRequest(request.leader(), request.candidate(), at, request.drain(), request.acceptsLoss());
        return new Admitted(kind, submitted, cluster, settings, answers);
    }

    NewLeader carryOut(Admitted admitted) throws AdminException, InterruptedException {
        Instant requested = operations.wall();
        write(admitted.request());
        return await(
                admitted.kind(),
                admitted.request(),
                requested,
                admitted.cluster(),
                admitted.settings(),
                admitted.answers());
    }

    private void write(FailoverRequest request) throws OutcomeUnknownException {
        if (!operations.writeFailoverRequest(request)) {
            throw new OutcomeUnknownException("failed to write failover key into DCS", Optional.empty());
        }
        operations.wake();
    }

    private static void refuseIf(boolean condition, int status, String text) throws Refused {
        if (condition) {
            throw new Refused(status, text);
        }
    }

    /** Validates the request's fields. Returns the scheduled time, if any, in the format written to the DCS. */
    private Optional<String> checkRequest(Kind kind, FailoverRequest request, boolean paused) throws Refused {
        boolean scheduled = request.scheduledAt().isPresent();
        refuseIf(
                kind == Kind.FAILOVER && request.candidate().isEmpty(),
                400,
                "Failover could be performed only to a specific candidate");
        refuseIf(
                kind == Kind.SWITCHOVER && request.leader().isEmpty(),
                400,
                "Switchover could be performed only from a specific leader");
        refuseIf(scheduled && kind == Kind.FAILOVER, 400, "Failover can't be scheduled");
        refuseIf(scheduled && paused, 400, "Can't schedule switchover in the paused state");
        Optional<String> at = scheduled ? Optional.of(time(request.scheduledAt().get())) : Optional.empty();
        refuseIf(
                paused && request.candidate().isEmpty(),
                400,
                "Switchover is possible only to a specific candidate in a paused state");
        return at;
    }

    private String time(String text) throws Refused {
        Optional<Reply> bad = ScheduleValidator.refusal(text, "switchover", operations.wall());
        if (bad.isPresent()) {
            throw new Refused(bad.get().status(), bad.get().body());
        }
        return ScheduledTime.parse(text).orElseThrow().iso();
    }

    /** Refuses a request that the cluster's state does not allow. Otherwise returns each candidate's status. */
    private List<PeerAnswer> checkCluster(Kind kind, FailoverRequest request, ClusterView cluster) throws Refused {
        refuseIf(
                request.leader().isPresent() && !request.leader().equals(leader(cluster)),
                412,
                "leader name does not match");
        String notPossible = kind.word + " is not possible: ";
        boolean synchronous = cluster.syncMode() == SyncSettings.Mode.ON;
        Set<String> synced = cluster.sync().map(sync -> sync.value().voters()).orElseGet(TreeSet::new);
        if (request.candidate().isPresent()) {
            String candidate = request.candidate().get();
            refuseIf(
                    kind == Kind.SWITCHOVER && MaintenanceMarks.in(cluster).has(candidate),
                    412,
                    notPossible + candidate + " is in maintenance");
            refuseIf(
                    kind == Kind.SWITCHOVER && synchronous && !synced.contains(candidate),
                    412,
                    "candidate name does not match with sync_standby");
            refuseIf(
                    cluster.members().stream().noneMatch(m -> m.name().value().equals(candidate)),
                    412,
                    "candidate does not exists");
        } else if (synchronous) {
            refuseIf(
                    cluster.members().stream()
                            .noneMatch(m -> synced.contains(m.name().value())),
                    412,
                    notPossible + "can not find sync_standby");
        }
        List<Peer> eligible = cluster.members().stream()
                .filter(m -> !Optional.of(m.name().value()).equals(leader(cluster)))
                .filter(m -> request.candidate().map(m.name().value()::equals).orElse(true))
                .filter(m -> request.candidate().isPresent()
                        || !synchronous
                        || synced.contains(m.name().value()))
                .flatMap(HandoverApi::peer)
                .toList();
        refuseIf(
                request.candidate().isEmpty() && eligible.isEmpty(),
                412,
                notPossible + "cluster does not have members except leader");
        List<PeerAnswer> answers = eligible.isEmpty() ? List.of() : operations.queryMembers(eligible);
        refuseIf(
                answers.stream().noneMatch(answer -> isGood(answer, request, cluster)),
                412,
                notPossible + "no good candidates have been found"
                        + answers.stream()
                                .flatMap(answer ->
                                        answer.obstacle().map(why -> "; " + answer.name() + " is " + why).stream())
                                .collect(Collectors.joining()));
        return answers;
    }

    private static java.util.stream.Stream<Peer> peer(MemberView member) {
        return member.apiUrl().map(url -> new Peer(member.name(), url)).stream();
    }

    private static boolean isGood(PeerAnswer answer, FailoverRequest request, ClusterView cluster) {
        // A node may keep PostgreSQL stopped to preserve commits that the leader lacks. It is still a valid candidate
        // if the request accepts data loss, because it then starts PostgreSQL.
        boolean starts = request.acceptsLoss() && answer.down();
        // A member that is not listed in the /failsafe key reports watchdog_failed. Ignore that in a failover without a
        // leader: by requesting one, the operator confirms that the former primary is down.
        boolean unlisted =
                !request.isSwitchover() && cluster.leader().isEmpty() && !cluster.failsafeAdmits(answer.name());
        return starts
                || Eligibility.checkAvailability(Candidate.of(answer))
                        .filter(objection -> !unlisted || objection.clause() != Objection.Clause.NO_GUARD)
                        .isEmpty();
    }

    /**
     * Returns extra text for the reply to a failover: that commits may be lost, or why a standby other than the
     * requested one was promoted.
     */
    private static String describeCommits(
            FailoverRequest request, String winner, ClusterView before, Settings settings, List<PeerAnswer> answers) {
        boolean reportsLoss = settings.sync().isOn() || request.acceptsLoss();
        if (request.isSwitchover() || !reportsLoss) {
            return "";
        }
        String candidate = request.candidate().orElseThrow();
        if (!winner.equals(candidate)) {
            return ", which may have lacked acknowledged commits;"
                    + " 'regentctl failover --accept-data-loss' promotes it nevertheless";
        }
        // A leader that is running hands over all its WAL, unless the operator has accepted a loss.
        boolean complete = !request.acceptsLoss()
                && before.leaderMember().filter(MemberView::isRunning).isPresent();
        Optional<WalEnd> end =
                answers.stream().flatMap(answer -> answer.walEnd().stream()).findFirst();
        boolean below = before.floors()
                .flatMap(floors -> floors.synchronous().or(() -> floors.last().map(Floor::primaryEnd)))
                .filter(floor -> end.filter(own -> own.contains(floor, before.historyOf(floor.timeline())))
                        .isEmpty())
                .isPresent();
        boolean alone = before.bindingSync(settings)
                .map(sync -> sync.votesNeededBy(new NodeName(candidate)) == 0)
                .orElse(false);
        boolean hasAcknowledgedCommits = alone && !below;
        if (complete || hasAcknowledgedCommits) {
            return "";
        }
        return "; the commits after %s %s lost"
                .formatted(end.map(WalEnd::toString).orElse("the end of its WAL"), below ? "are" : "may be");
    }

    private static Optional<String> leader(ClusterView cluster) {
        return cluster.leader().map(leader -> leader.name().value());
    }

    /** Polls the DCS until the leader changes, the request is dropped or the wait times out, and reports the result. */
    private NewLeader await(
            Kind kind,
            FailoverRequest submitted,
            Instant requested,
            ClusterView before,
            Settings settings,
            List<PeerAnswer> answers)
            throws AdminException, InterruptedException {
        long seconds = 2 * Math.max(10, settings.loopWait().toSeconds());
        boolean drained = false;
        for (long second = 0; second < seconds; second++) {
            operations.sleep(POLL);
            Optional<ClusterView> now = operations.read();
            Optional<DrainKey> drain = now.flatMap(ClusterView::drain).map(Versioned::value);
            if (drain.isPresent() && !drained) {
                // Otherwise a long drain would outlast this request, and its response could not name the sessions.
                drained = true;
                seconds += drain.get().timeout().toSeconds();
            }
            Optional<String> leader = now.flatMap(HandoverApi::leader);
            if (leader.isPresent() && !leader.equals(leader(before))) {
                boolean isRequestedCandidate =
                        submitted.candidate().map(leader.get()::equals).orElse(true);
                return new NewLeader(
                        leader.get(),
                        (isRequestedCandidate
                                        ? "Successfully %s to \"%s\"".formatted(kind.done, leader.get())
                                        : "%s to \"%s\" instead of \"%s\""
                                                .formatted(
                                                        kind.doneTitle,
                                                        leader.get(),
                                                        submitted.candidate().get()))
                                + describeCommits(submitted, leader.get(), before, settings, answers));
            }
            boolean cleared = now.map(
                            c -> c.failover().map(r -> r.value().isEmpty()).orElse(true))
                    .orElse(false);
            if (cleared && leader.equals(leader(before)) && leader.isPresent()) {
                throw new FailedException(kind.title + " failed"
                        + operations
                                .refusalSince(requested)
                                .map(why -> ": " + why)
                                .orElse(""));
            }
        }
        throw new OutcomeUnknownException(
                "%s status unknown after %d seconds; operation may still be in progress".formatted(kind.title, seconds),
                Optional.empty());
    }

    Reply cancel() {
        Optional<ClusterView> cluster = operations.read();
        if (cluster.isEmpty()) {
            return Reply.text(503, "the DCS did not answer");
        }
        Optional<Versioned<FailoverRequest>> scheduled =
                cluster.get().failover().filter(r -> r.value().scheduledAt().isPresent());
        if (scheduled.isEmpty()) {
            return Reply.text(404, "no switchover is scheduled");
        }
        return switch (operations.cancel(scheduled.get().version())) {
            case WRITTEN -> Reply.text(200, "scheduled switchover deleted");
            case CHANGED_MEANWHILE ->
                Reply.text(
                        409,
                        "the scheduled switchover was not deleted because it was modified or executed concurrently");
            case FAILED -> Reply.text(503, "failed to write failover key into DCS");
        };
    }

    private static Optional<String> text(Map<String, Object> fields, String key) {
        return Optional.ofNullable(fields.get(key)).map(Object::toString).filter(value -> !value.isEmpty());
    }

    /** Sanitizes client input for logging: replaces control characters and truncates it to 100 characters. */
    static String printable(Object value) {
        String text = value.toString().replaceAll("\\p{Cntrl}", "?");
        return text.length() > 100 ? text.substring(0, 100) + "…" : text;
    }
}

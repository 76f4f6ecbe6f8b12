package org.pgregent.operations.generation;

import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.pgregent.admin.model.Loss;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.model.UpgradeFindings;
import org.pgregent.admin.model.UpgradeRequest;
import org.pgregent.core.model.GenerationRequest;
import org.pgregent.core.model.GenerationRequest.StandbyToHold;
import org.pgregent.core.model.Hold;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;

/**
 * Derives from the members' checks whether an upgrade can run, which members take part, and with which limits. It does
 * no I/O.
 *
 * @param findings the check results of the running members, the primary first
 */
record UpgradeTerms(UpgradeRequest request, Map<MemberView, UpgradeFindings> findings) {
    private static final int HOLD_HOURS = 24;

    /** The longest downtime that counts as short. Clients commonly time out after about 30 seconds. */
    private static final long SHORT_PAUSE_SECONDS = 20;

    void requireNoObstacle() throws RefusedException {
        List<String> obstacles = new ArrayList<>();
        findings.forEach((member, found) ->
                found.obstacles().forEach(obstacle -> obstacles.add(member.name() + ": " + obstacle)));
        if (standbys().isEmpty() && findings.size() > 1) {
            obstacles.add("no standby streams without a delay, but the new data must be on two nodes:"
                    + " see 'regentctl health'");
        }
        if (!ofPrimary().lostSlots().isEmpty() && !request.dropLogicalSlots()) {
            obstacles.add("the logical slots " + ofPrimary().lostSlots()
                    + " would be lost, because a slot survives only from version 17 on, and with a connected"
                    + " consumer: accept that with --drop-logical-slots");
        }
        if (!obstacles.isEmpty()) {
            throw new RefusedException(
                    "the cluster cannot be upgraded yet. Nothing was changed.\n  " + String.join("\n  ", obstacles));
        }
    }

    /** Returns the members that get the new data without being cloned. */
    List<NodeName> inPlace() {
        return upgraded().map(MemberView::name).toList();
    }

    private Stream<MemberView> upgraded() {
        return findings.entrySet().stream()
                .filter(each -> !each.getValue().lags())
                .map(Map.Entry::getKey);
    }

    private List<MemberView> standbys() {
        return upgraded().skip(1).toList();
    }

    /**
     * Returns the standby that keeps the old version, so that the upgrade can be undone. By default one is chosen only
     * if another standby remains to replicate the upgraded primary.
     */
    Optional<NodeName> held() {
        if (request.noHold()) {
            return Optional.empty();
        }
        return request.hold().map(NodeName::describing).or(() -> standbys().stream()
                .filter(member -> !member.tags().noFailover())
                .map(MemberView::name)
                .skip(1)
                .findFirst());
    }

    GenerationRequest.ToVersion target() {
        long megabytes = findings.values().stream()
                .mapToLong(UpgradeFindings::holdMegabytes)
                .min()
                .orElseThrow();
        Duration time = Duration.ofHours(request.holdHours().orElse(HOLD_HOURS));
        Optional<StandbyToHold> hold = held().map(name ->
                new StandbyToHold(name, megabytes << 20, time, ofPrimary().walBytesPerSecond()));
        return new GenerationRequest.ToVersion(
                request.version(), hold, ofPrimary().lostSlots(), request.trustSchema());
    }

    Duration maxPause() {
        return Duration.ofSeconds(
                request.maxPauseSeconds().orElse(60 + 3 * ofPrimary().pauseSeconds()));
    }

    String summary() {
        return "The cluster can be upgraded to PostgreSQL %s. Writes will pause for about %s s."
                .formatted(request.version(), ofPrimary().pauseSeconds());
    }

    List<Loss> losses() {
        List<Loss> losses = new ArrayList<>();
        if (held().isEmpty()) {
            losses.add(new Loss(
                    Loss.Kind.WAY_BACK,
                    "There will be no way back"
                            + (standbys().isEmpty() ? "." : ", unless you name a standby with --hold.")));
        }
        if (!ofPrimary().lostSlots().isEmpty()) {
            losses.add(new Loss(
                    Loss.Kind.LOGICAL_SLOTS, "The logical slots " + ofPrimary().lostSlots() + " will be lost."));
        }
        return losses;
    }

    List<String> notes() {
        Set<String> notes = new LinkedHashSet<>();
        target().hold().ifPresent(hold -> notes.addAll(describe(hold)));
        findings.values().forEach(found -> notes.addAll(found.notes()));
        notes.add("Physical slots are created again, and a standby cluster must be cloned again.");
        if (ofPrimary().pauseSeconds() > SHORT_PAUSE_SECONDS) {
            notes.add("Clients fail if their own timeouts are shorter than the pause."
                    + " PgBouncer's query_wait_timeout is 120 s by default.");
        }
        return List.copyOf(notes);
    }

    private static List<String> describe(StandbyToHold hold) {
        Duration expected = Hold.expectedDuration(hold.maxTime(), hold.maxBytes(), hold.predictedRate());
        String time = expected.toHours() < 2 ? expected.toMinutes() + " min" : expected.toHours() + " h";
        return List.of(
                hold.name() + " will keep the old version, as a way back, for about " + time + ".",
                "That ends after %s h, or after %s MB of WAL, of which about %s MB per hour are expected."
                        .formatted(
                                hold.maxTime().toHours(), hold.maxBytes() >> 20, (hold.predictedRate() * 3600) >> 20),
                "With synchronous_mode_strict, it also ends when no other standby is left.");
    }

    private UpgradeFindings ofPrimary() {
        return findings.values().iterator().next();
    }
}

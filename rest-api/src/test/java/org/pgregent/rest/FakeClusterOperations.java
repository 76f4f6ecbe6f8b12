package org.pgregent.rest;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.Tags;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.Peers.Peer;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.DcsSnapshot.Entry;
import org.pgregent.dcs.spi.Version;

/**
 * A fake cluster for REST tests: a DCS backed by a map, members with canned responses, and a clock that advances only
 * during waits.
 */
public final class FakeClusterOperations implements ClusterOperations {

    public static final String BASE = "/service/bench";
    private final ClusterLayout layout = new ClusterLayout(BASE);
    public final TreeMap<String, String> keys = new TreeMap<>();
    final TreeMap<String, PeerAnswer> answers = new TreeMap<>();
    final List<String> queried = new ArrayList<>();
    boolean dcsAvailable = true;
    boolean dcsWritable = true;
    boolean changedConcurrently;
    Optional<String> refusal = Optional.empty();
    int wakeUps;
    int seconds;

    /**
     * Called after each simulated wait with the total seconds elapsed, so that a test can change the cluster meanwhile.
     */
    Consumer<Integer> onWait = second -> {};

    /**
     * Fills the DCS with keys captured from Patroni.
     *
     * @param capturedDcs the name of a resource, such as {@code 01-three-nodes-store.json}
     */
    public FakeClusterOperations(String capturedDcs) throws java.io.IOException {
        Json.object(Captured.text(capturedDcs)).orElseThrow().forEach((key, value) -> keys.put(key, value.toString()));
    }

    public void set(String key, String value) {
        keys.put(BASE + "/" + key, value);
    }

    String failover() {
        return keys.getOrDefault(BASE + "/failover", "");
    }

    void answers(String name, Map<String, Object> tags, boolean watchdogFailed) {
        answers.put(
                name,
                new PeerAnswer(
                        new org.pgregent.core.model.NodeName(name),
                        true,
                        false,
                        Optional.of(new Lsn(100)),
                        Optional.of(new Timeline(1)),
                        new Tags(tags),
                        watchdogFailed,
                        false,
                        false));
    }

    @Override
    public Optional<ClusterView> read() {
        if (!dcsAvailable) {
            return Optional.empty();
        }
        TreeMap<String, Entry> entries = new TreeMap<>();
        keys.forEach((key, value) -> entries.put(
                key,
                new Entry(
                        value.getBytes(java.nio.charset.StandardCharsets.UTF_8),
                        new Version(value),
                        Optional.empty())));
        return Optional.of(layout.parse(new DcsSnapshot(entries), 1));
    }

    @Override
    public boolean writeFailoverRequest(FailoverRequest request) {
        if (dcsWritable) {
            set("failover", new String(layout.renderFailover(request), java.nio.charset.StandardCharsets.UTF_8));
        }
        return dcsWritable;
    }

    @Override
    public Outcome cancel(String seenVersion) {
        if (!dcsWritable) {
            return Outcome.FAILED;
        }
        if (changedConcurrently || !failover().equals(seenVersion)) {
            return Outcome.CHANGED_MEANWHILE;
        }
        writeFailoverRequest(FailoverRequest.NONE);
        return Outcome.WRITTEN;
    }

    @Override
    public List<PeerAnswer> queryMembers(List<Peer> members) {
        members.forEach(member -> queried.add(member.name().value()));
        return members.stream()
                .map(m -> answers.getOrDefault(m.name().value(), PeerAnswer.unreachable(m.name())))
                .toList();
    }

    @Override
    public Optional<String> refusalSince(Instant requested) {
        return refusal;
    }

    @Override
    public void wake() {
        wakeUps++;
    }

    @Override
    public Instant wall() {
        return Instant.parse("2026-11-21T03:30:00Z");
    }

    @Override
    public void sleep(Duration time) {
        seconds += (int) time.toSeconds();
        onWait.accept(seconds);
    }
}

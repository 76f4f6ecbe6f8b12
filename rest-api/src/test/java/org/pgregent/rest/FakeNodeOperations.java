package org.pgregent.rest;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.agent.FailsafeResponder;
import org.pgregent.core.agent.PendingRequests.Answer;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decider;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Memory;
import org.pgregent.core.model.ClientsView;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.ClusterView.LeaderView;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.Evidence;
import org.pgregent.core.model.FailsafeView;
import org.pgregent.core.model.GenerationView;
import org.pgregent.core.model.GuardView;
import org.pgregent.core.model.LeaseView;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.Membership;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.NodeRequest;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.Now;
import org.pgregent.core.model.PeerAnswers;
import org.pgregent.core.model.SafeTimes;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.Tags;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.rules.RuleBook;

/** A fake healthy leader for REST tests. It runs the real decision rules, and every task succeeds immediately. */
final class FakeNodeOperations implements NodeOperations {

    private static final Duration TTL = Duration.ofSeconds(20);
    private static final NodeName ME = new NodeName("n0");

    private final Decider decider = new Decider(RuleBook.RULES);
    private Memory memory = Memory.startingAt(0);
    private Optional<TaskView> task = Optional.empty();
    private long nanos = 1;
    boolean paused;
    boolean unresponsive;
    int reloads;

    @Override
    public boolean paused() {
        return paused;
    }

    @Override
    public Duration startTimeout() {
        return Duration.ofSeconds(300);
    }

    @Override
    public Optional<Answer> submit(NodeRequest request, Duration timeout) {
        NodeRequest.Submitted submitted = new NodeRequest.Submitted(nanos, request);
        for (int cycle = 0; cycle < 20 && !unresponsive; cycle++) {
            Decision decision = decide(submitted);
            memory = decision.memory();
            if (decision.action() instanceof Action.Respond answer) {
                return Optional.of(new Answer(answer.done(), answer.text()));
            }
            if (decision.action() instanceof Action.Task started) {
                task = Optional.of(done(started.kind()));
            }
        }
        return Optional.empty();
    }

    private TaskView done(TaskKind kind) {
        return new TaskView(
                ++nanos, kind, TaskView.Phase.DONE, nanos, Optional.of(nanos), Optional.empty(), Optional.empty());
    }

    private Decision decide(NodeRequest.Submitted request) {
        DynamicConfig config = new DynamicConfig(Map.of("pause", paused));
        Settings settings = Settings.from(config, TTL);
        SafeTimes times = SafeTimes.of(TTL);
        LeaseView lease =
                new LeaseView(Optional.of("lease"), Optional.of(times), Optional.of(nanos), false, Optional.empty());
        NodeView node = new NodeView(
                ME,
                Tags.NONE,
                NodeView.Bootstrap.INITDB,
                Statuses.primary().postgres(),
                lease,
                new GuardView(
                        true,
                        paused
                                ? Optional.empty()
                                : Optional.of(lease.writeRight().untilNanos())),
                task,
                PeerAnswers.NONE,
                false,
                Optional.empty(),
                false,
                List.of(request),
                Membership.NONE,
                FailsafeView.NONE,
                ClientsView.NONE,
                GenerationView.NONE);
        ClusterView cluster = new ClusterView(
                true,
                nanos,
                Optional.empty(),
                node.postgres().systemId().map(id -> new Versioned<>(id.value(), "1")),
                Optional.of(new Versioned<>(config, "1")),
                Optional.of(new LeaderView(ME, Optional.of("lease"), "1")),
                List.of(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Evidence.NONE,
                false);
        return decider.decide(cluster, node, settings, new Now(nanos, wall(), 0), memory);
    }

    @Override
    public void reload() {
        reloads++;
    }

    @Override
    public Instant wall() {
        return Instant.parse("2026-11-21T03:30:00Z");
    }

    @Override
    public boolean failsafeMode() {
        return false;
    }

    @Override
    public FailsafeResponder.Answer accept(NodeName primary, Map<String, Lsn> slots) {
        return new FailsafeResponder.Answer(FailsafeResponder.Outcome.MODE_OFF, Duration.ZERO);
    }

    @Override
    public String member() {
        return FailsafeApi.member("main", "n1");
    }

    @Override
    public Lsn position() {
        return Lsn.ZERO;
    }
}

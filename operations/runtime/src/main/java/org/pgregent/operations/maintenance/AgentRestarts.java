package org.pgregent.operations.maintenance;

import static org.pgregent.operations.maintenance.Waiting.require;

import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.Completed;
import org.pgregent.admin.model.FailedException;
import org.pgregent.admin.model.OperationKind;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.OutcomeUnknownException;
import org.pgregent.admin.model.Problem.Reason;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.protocol.Call;
import org.pgregent.admin.protocol.Endpoint.Empty;
import org.pgregent.admin.protocol.Endpoints;
import org.pgregent.admin.protocol.PeerEndpoints;
import org.pgregent.admin.protocol.PeerEndpoints.RunningAgent;
import org.pgregent.core.agent.Agent;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.cluster.ClusterJson;
import org.pgregent.core.model.AgentRestart;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresView;
import org.pgregent.host.Deadline;
import org.pgregent.operations.dispatch.ClusterAccess;
import org.pgregent.operations.dispatch.Dispatcher;
import org.pgregent.operations.dispatch.MemberCalls;
import org.pgregent.operations.dispatch.Origin;
import org.pgregent.operations.dispatch.Progress;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves {@code regentctl restart --agents}. The leader's agent pauses the cluster, and makes one agent after another
 * exit, itself last. Its service manager starts the next process, which finds the {@link AgentRestart} in the DCS and
 * ends the pause. Thread-safe.
 */
public final class AgentRestarts {
    private static final Logger LOG = LoggerFactory.getLogger(AgentRestarts.class);

    /** There is no automatic failover during this wait. */
    private static final Duration STEP_LIMIT = Duration.ofSeconds(90);

    private final Dispatcher dispatcher;
    private final String process = Call.newId();
    private final Supplier<Optional<String>> obstacle;
    private volatile long endedNanos;

    /** @param obstacle says why this agent would not come back after an exit */
    public AgentRestarts(Dispatcher dispatcher, Supplier<Optional<String>> obstacle) {
        this.dispatcher = dispatcher;
        this.obstacle = obstacle;
        this.endedNanos = dispatcher.cluster().clock().monotonicNanos();
    }

    /** Returns the ID by which an {@link AgentRestart} names this process. */
    public String process() {
        return process;
    }

    public void serve() {
        dispatcher.register(PeerEndpoints.AGENT, call -> describe());
        dispatcher.register(PeerEndpoints.CHECK_RESTART, call -> {
            Optional<String> why = obstacle.get();
            require(why.isEmpty(), why.orElse(""));
            require(
                    describe().ready(),
                    "its PostgreSQL is not running, or it cannot reach the DCS: see 'regentctl health'");
            return describe();
        });
        dispatcher.registerOperation(Endpoints.RESTART_AGENTS, dispatcher.onLeader(), (request, origin) -> dispatcher
                .registry()
                .start(OperationKind.AGENT_RESTART, origin, progress -> {
                    begin(progress);
                    return continueRestart(progress);
                }));
        dispatcher.registry().continueAgentRestart(this::continueRestart);
        cluster().board().onCycle(this::adoptUnattendedRestart);
    }

    private RunningAgent describe() throws RefusedException {
        Cycle last = cluster().lastCycle();
        boolean ready = last.cluster().reachable()
                && last.node().lease().isHeld()
                && last.node().postgres().process() == PostgresView.Process.RUNNING;
        return new RunningAgent(process, Agent.OWN_VERSION, ready);
    }

    /**
     * Starts an operation for a restart that is in the DCS but is not running here. This happens if the operation could
     * not be saved, or after a leader change.
     */
    private void adoptUnattendedRestart(Cycle cycle) {
        ClusterView view = cycle.cluster();
        boolean isResponsible = AgentRestart.in(view.dynamicConfig())
                .filter(restart -> directs(restart) || view.isLeader(cluster().me()))
                .isPresent();
        if (!isResponsible
                || dispatcher.registry().isRunning(Set.of(OperationKind.AGENT_RESTART))
                || view.readNanos() - endedNanos <= 0) {
            return;
        }
        try {
            dispatcher.registry().start(OperationKind.AGENT_RESTART, Origin.AGENT, this::continueRestart);
        } catch (AdminException e) {
            LOG.debug("The restart of the agents cannot continue before the next HA cycle", e);
        }
    }

    private void begin(Progress progress) throws AdminException, InterruptedException {
        ClusterView seen = cluster().read();
        require(seen.isLeader(cluster().me()), "the leader has changed: repeat the command");
        require(
                AgentRestart.in(seen.dynamicConfig()).isEmpty(),
                "another restart of the agents is ending: repeat the command");
        require(
                seen.failover().map(key -> key.value().isEmpty()).orElse(true),
                "a switchover is pending: wait for it, or run 'regentctl flush'");
        MaintenanceActions.requireNoMarks(seen);
        DcsServers.probe(cluster(), seen).requireEmbeddedServing();
        for (OperationStatus other : dispatcher.directory().list().operations()) {
            require(
                    !other.isRunning() || other.kind() == OperationKind.AGENT_RESTART,
                    "the " + other.kind().description() + " would be interrupted: run 'regentctl operations --follow "
                            + other.id() + "' first");
        }
        Map<String, String> processes = new TreeMap<>();
        for (MemberCalls.Answer<RunningAgent> answer : dispatcher
                .members()
                .askAll(seen.members(), PeerEndpoints.CHECK_RESTART, new Empty(), MemberCalls.QUICK)) {
            processes.put(answer.member().name().value(), answer.orThrow().id());
        }
        progress.pointOfNoReturn();
        progress.accept("Pausing automatic failover");
        cluster()
                .patchConfig(
                        seen,
                        AgentRestart.beginning(seen.dynamicConfig(), cluster().me(), processes),
                        progress.caller());
    }

    /**
     * Does the remaining steps. When this agent's own turn comes, the thread is interrupted, and the next process
     * begins here again.
     */
    private Completed continueRestart(Progress progress) throws AdminException, InterruptedException {
        progress.pointOfNoReturn();
        new Waiting(step -> {}, Deadline.UNLIMITED)
                .until(() -> require(cluster().lastCycle().cluster().reachable(), "the DCS does not answer"));
        String outcome;
        try {
            outcome = restartAll(progress);
        } catch (AdminException e) {
            throw new FailedException(e.getMessage() + ". " + end(progress));
        }
        return new Completed(outcome + " " + end(progress) + ".");
    }

    private String restartAll(Progress progress) throws AdminException, InterruptedException {
        Map<String, String> versions = new TreeMap<>();
        AtomicInteger counted = new AtomicInteger();
        new Waiting(progress, STEP_LIMIT)
                .until(() -> advance(versions, progress), () -> counted.getAndSet(versions.size()) < versions.size());
        String summary = "The agents of %s were restarted, and run pgregent %s."
                .formatted(
                        String.join(", ", versions.keySet()), String.join(" and ", new TreeSet<>(versions.values())));
        boolean hasWitnesses =
                DcsServers.probe(cluster(), cluster().lastKnown()).hasWitnesses();
        return hasWitnesses ? summary + " On each witness, run 'sudo systemctl restart pgregent'." : summary;
    }

    /**
     * Requests the next agent's exit. Throws a RefusedException, which {@link Waiting} retries, until all are back.
     *
     * @param versions receives the version of each agent that is back
     */
    private void advance(Map<String, String> versions, Progress progress) throws AdminException, InterruptedException {
        ClusterView view = cluster().read();
        AgentRestart restart = stillWanted(view);
        List<String> directorLast = restart.processes().keySet().stream()
                .filter(name -> !versions.containsKey(name))
                .sorted(Comparator.comparing(restart.director()::equals))
                .toList();
        for (String name : directorLast) {
            Optional<RunningAgent> agent = agentOf(name, view);
            boolean isOld = agent.isPresent()
                    && agent.get().id().equals(restart.processes().get(name));
            if (isOld) {
                requestExit(name, restart, view, progress);
            }
            require(
                    !isOld && agent.filter(RunningAgent::ready).isPresent(),
                    "the new agent of " + name + " is not running");
            versions.put(name, agent.orElseThrow().version());
        }
    }

    private AgentRestart stillWanted(ClusterView view) throws AdminException {
        Optional<AgentRestart> recorded = AgentRestart.in(view.dynamicConfig());
        if (recorded.isEmpty() || !ClusterJson.isPaused(view)) {
            throw new FailedException("the pause was ended meanwhile");
        }
        AgentRestart restart = recorded.get();
        boolean anotherLeads =
                view.leader().isPresent() && !view.isLeader(cluster().me());
        if (!directs(restart) || anotherLeads) {
            throw new FailedException("the leader has changed");
        }
        // No server is started during the pause, so waiting would only prolong the failure.
        Optional<MemberView> stopped =
                view.members().stream().filter(MemberView::reportsDown).findFirst();
        if (stopped.isPresent()) {
            throw new FailedException("PostgreSQL on " + stopped.get().name() + " has stopped");
        }
        return restart;
    }

    private Optional<RunningAgent> agentOf(String name, ClusterView view) throws AdminException, InterruptedException {
        Optional<MemberView> member = view.member(NodeName.describing(name));
        if (member.isEmpty()) {
            return Optional.empty();
        }
        try {
            return Optional.of(
                    dispatcher.members().ask(member.get(), PeerEndpoints.AGENT, new Empty(), MemberCalls.QUICK));
        } catch (RefusedException e) {
            if (e.reason() != Reason.UNAVAILABLE) {
                throw e;
            }
            return Optional.empty();
        }
    }

    private void requestExit(String name, AgentRestart restart, ClusterView view, Progress progress)
            throws AdminException {
        if (restart.resuming()) {
            throw new FailedException("it was aborted before it reached " + name);
        }
        if (restart.exiting().equals(Optional.of(name))) {
            return;
        }
        for (MemberView member : view.members()) {
            require(Boolean.TRUE.equals(member.fields().get("pause")), "not all members have seen the pause");
            RebootCheck.requireSynchronousIfWanted(member, view, cluster().settingsOf(view));
        }
        DcsServers.probe(cluster(), view).requireEmbeddedServing();
        progress.accept("Restarting the agent of " + name);
        write(view, AgentRestart.exitOf(name), progress);
    }

    /** Removes the restart from the DCS, however long that takes, and returns what has become of the pause. */
    private String end(Progress progress) throws AdminException, InterruptedException {
        AtomicBoolean paused = new AtomicBoolean();
        new Waiting(progress, Deadline.UNLIMITED).until(() -> {
            ClusterView view = cluster().read();
            while (AgentRestart.in(view.dynamicConfig()).isPresent()) {
                write(view, nextPatch(view), progress);
                view = cluster().read();
            }
            paused.set(ClusterJson.isPaused(view));
        });
        endedNanos = cluster().clock().monotonicNanos();
        return paused.get()
                ? "The cluster stays paused until you run 'regentctl resume'"
                : "Automatic failover is on again";
    }

    private Map<String, Object> nextPatch(ClusterView view) throws RefusedException {
        Cycle last = cluster().lastCycle();
        AgentRestart restart = AgentRestart.in(view.dynamicConfig()).orElseThrow();
        return switch (RestartEnding.next(
                restart, view, last.node(), last.settings().paused())) {
            case LEAVE_PAUSE_ALONE -> AgentRestart.end();
            case AWAIT_PRIMARY -> throw new RefusedException("the primary's agent does not hold the leader key");
            case RESUME_DIRECTOR -> AgentRestart.resumptionOfDirector();
            case AWAIT_GUARD -> throw new RefusedException("the primary's guard is not armed yet");
            case RESUME_ALL -> AgentRestart.endWithResumption();
        };
    }

    /** An unconfirmed write is no failure here, because the next attempt reads whether it has happened. */
    private void write(ClusterView seen, Map<String, Object> patch, Progress progress) throws AdminException {
        try {
            cluster().patchConfig(seen, patch, progress.caller());
        } catch (OutcomeUnknownException e) {
            throw new RefusedException(Reason.UNAVAILABLE, "the DCS has not confirmed a write");
        }
    }

    private boolean directs(AgentRestart restart) {
        return restart.director().equals(cluster().me().value());
    }

    private ClusterAccess cluster() {
        return dispatcher.cluster();
    }
}

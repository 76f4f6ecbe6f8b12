package org.pgregent.core.sim;

import java.time.Duration;
import java.util.Optional;
import java.util.function.Consumer;
import org.pgregent.core.agent.Agent;
import org.pgregent.core.agent.FailsafeResponder;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.agent.PendingRequests;
import org.pgregent.core.agent.Ports;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeRequest;
import org.pgregent.core.model.Now;
import org.pgregent.core.model.RecoveryReport;
import org.pgregent.core.model.Tags;
import org.pgregent.core.port.Failsafe;

/** Runs the production {@link Agent} on a simulated node. */
class RealAgent implements SimAgent {

    private final Agent agent;

    RealAgent(LocalNode local, Ports ports) {
        this(new Agent(local, ports));
    }

    RealAgent(Agent agent) {
        this.agent = agent;
    }

    @Override
    public Duration step() {
        return agent.step();
    }

    @Override
    public void requestShutdown() {
        agent.requestShutdown();
    }

    @Override
    public void submit(NodeRequest request, Consumer<PendingRequests.Answer> onAnswer) {
        agent.requests().submit(request, onAnswer);
    }

    @Override
    public Optional<RecoveryReport> recoveryReport() {
        return Optional.of(agent.recoveries().report());
    }

    @Override
    public Optional<String> exitReason() {
        return agent.exitCode()
                .map(code -> "exit code " + code + ": " + agent.exitMessage().orElse(""));
    }

    @Override
    public boolean handsOver() {
        return agent.statusBoard()
                .last()
                .map(cycle -> cycle.decision().action() instanceof Action.ReleaseAtPosition)
                .orElse(false);
    }

    @Override
    public boolean shutsDownWithSuccessor() {
        return agent.statusBoard()
                .last()
                .map(cycle -> cycle.node().shutdownRequested()
                        && cycle.cluster().members().stream()
                                .anyMatch(m -> !m.name().equals(cycle.node().name())
                                        && cycle.cluster()
                                                .bindingSync(cycle.settings())
                                                .map(sync -> sync.isMember(m.name()))
                                                .orElse(true)
                                        && !m.tags().noFailover()))
                .orElse(false);
    }

    @Override
    public Optional<Action> voluntaryAction() {
        return agent.statusBoard().last().filter(RealAgent::isVoluntary).map(cycle -> cycle.decision()
                .action());
    }

    private static Situation situation(StatusBoard.Cycle cycle) {
        return new Situation(
                cycle.cluster(),
                cycle.node(),
                cycle.settings(),
                new Now(cycle.atNanos(), cycle.wall(), 0),
                cycle.decision().memory());
    }

    private static boolean isVoluntary(StatusBoard.Cycle cycle) {
        Situation s = situation(cycle);
        boolean requested = s.cluster().change().isUnderWay()
                || s.node().shutdownRequested()
                || s.request().isPresent()
                || s.plannedStop().isPresent()
                || s.paused()
                || s.inStandbyCluster();
        boolean fenced = !s.iLead()
                || s.mayNotWrite()
                || s.memory().fencing().mustStop()
                || !s.node().guard().allowsLeading()
                || s.node().promotionRequested()
                || s.systemIdMismatch()
                || s.anotherBeganThePresentTimeline();
        return !requested && !fenced;
    }

    @Override
    public Optional<String> rule() {
        return agent.statusBoard().last().map(cycle -> cycle.decision().rule());
    }

    @Override
    public String action() {
        return agent.statusBoard()
                .last()
                .map(cycle -> cycle.decision().action().toString())
                .orElse("");
    }

    @Override
    public String reason() {
        return agent.statusBoard()
                .last()
                .map(cycle -> cycle.decision().because())
                .orElse("");
    }

    @Override
    public Optional<Duration> accept(Failsafe.Call call) {
        return Optional.of(agent.failsafeResponder().accept(call.name(), call.slots()))
                .filter(answer -> answer.outcome() == FailsafeResponder.Outcome.ACCEPTED)
                .map(FailsafeResponder.Answer::binds);
    }

    @Override
    public Optional<Lsn> position() {
        return agent.statusBoard()
                .last()
                .flatMap(cycle -> cycle.node().postgres().wal().position());
    }

    @Override
    public boolean isOutsideFailsafe() {
        return agent.statusBoard()
                .last()
                .map(cycle -> cycle.failsafeBars(cycle.node().name()))
                .orElse(false);
    }

    @Override
    public Optional<Tags> tags() {
        return agent.statusBoard().last().map(cycle -> cycle.node().tags());
    }
}

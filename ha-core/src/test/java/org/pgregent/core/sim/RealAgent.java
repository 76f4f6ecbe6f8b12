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
import org.pgregent.core.model.NodeRequest;
import org.pgregent.core.model.Now;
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
    public void submit(NodeRequest order, Consumer<PendingRequests.Answer> asker) {
        agent.requests().submit(order, asker);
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
                .map(pass -> pass.decision().action() instanceof Action.HandOver)
                .orElse(false);
    }

    @Override
    public boolean shutsDownWithSuccessor() {
        return agent.statusBoard()
                .last()
                .map(pass -> pass.node().shutdownRequested()
                        && pass.cluster().members().stream()
                                .anyMatch(m -> !m.name().equals(pass.node().name())
                                        && pass.cluster()
                                                .bindingSync(pass.settings())
                                                .map(sync -> sync.isMember(m.name()))
                                                .orElse(true)
                                        && !m.tags().noFailover()))
                .orElse(false);
    }

    @Override
    public Optional<Action> voluntaryAction() {
        return agent.statusBoard().last().filter(RealAgent::isVoluntary).map(pass -> pass.decision()
                .action());
    }

    private static boolean isVoluntary(StatusBoard.Cycle pass) {
        Situation s = new Situation(
                pass.cluster(),
                pass.node(),
                pass.settings(),
                new Now(pass.atNanos(), pass.wall(), 0),
                pass.decision().memory());
        boolean requested = s.node().shutdownRequested()
                || s.request().isPresent()
                || s.memory().handover().progress().isPresent()
                || s.paused()
                || !s.settings().unsupported().isEmpty();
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
        return agent.statusBoard().last().map(pass -> pass.decision().rule());
    }

    @Override
    public String action() {
        return agent.statusBoard()
                .last()
                .map(pass -> pass.decision().action().toString())
                .orElse("");
    }

    @Override
    public String reason() {
        return agent.statusBoard().last().map(pass -> pass.decision().because()).orElse("");
    }

    @Override
    public Optional<Duration> accept(Failsafe.Call call) {
        return Optional.of(agent.acceptances().accept(call.name(), call.slots()))
                .filter(answer -> answer.outcome() == FailsafeResponder.Outcome.ACCEPTED)
                .map(FailsafeResponder.Answer::binds);
    }

    @Override
    public boolean isOutsideFailsafe() {
        return agent.statusBoard()
                .last()
                .map(pass -> pass.failsafeBars(pass.node().name()))
                .orElse(false);
    }
}

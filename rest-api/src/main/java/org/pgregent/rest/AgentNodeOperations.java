package org.pgregent.rest;

import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.TimeUnit;
import org.pgregent.core.agent.Agent;
import org.pgregent.core.agent.FailsafeResponder;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.agent.PendingRequests.Answer;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.NodeRequest;
import org.pgregent.core.model.Settings;
import org.pgregent.core.port.Clock;

public final class AgentNodeOperations implements NodeOperations {

    private final Agent agent;
    private final String member;
    private final Clock clock;
    private final Runnable reload;

    /** {@code reload} reloads the configuration. It gets its own thread, as it may restart the REST listener. */
    public AgentNodeOperations(Agent agent, LocalNode local, Clock clock, Runnable reload) {
        this.agent = agent;
        this.member = FailsafeApi.member(local.scope(), local.name().value());
        this.clock = clock;
        this.reload = reload;
    }

    private Optional<Settings> settings() {
        return agent.statusBoard().last().map(Cycle::settings);
    }

    @Override
    public boolean paused() {
        return settings().map(Settings::paused).orElse(false);
    }

    @Override
    public Duration startTimeout() {
        return settings().map(Settings::primaryStartTimeout).orElse(Duration.ZERO);
    }

    @Override
    public Optional<Answer> submit(NodeRequest request, Duration timeout) throws InterruptedException {
        BlockingQueue<Answer> answer = new ArrayBlockingQueue<>(1);
        long id = agent.requests().submit(request, answer::add);
        try {
            return Optional.ofNullable(answer.poll(timeout.toMillis(), TimeUnit.MILLISECONDS));
        } finally {
            agent.requests().withdraw(id);
        }
    }

    @Override
    public void reload() {
        Thread thread = new Thread(reload, "reload");
        thread.setDaemon(true);
        thread.start();
    }

    @Override
    public Instant wall() {
        return clock.wall();
    }

    @Override
    public boolean failsafeMode() {
        // Before the first HA cycle the settings are unknown. Return true, so that a failsafe request reaches accept(),
        // which checks failsafe_mode in the configuration saved on disk.
        return settings().map(Settings::failsafeMode).orElse(true);
    }

    @Override
    public FailsafeResponder.Answer accept(NodeName primary, Map<String, Lsn> slots) {
        return agent.failsafeResponder().accept(primary, slots);
    }

    @Override
    public String member() {
        return member;
    }

    @Override
    public Lsn position() {
        return agent.statusBoard()
                .last()
                .flatMap(cycle -> cycle.node().postgres().wal().position())
                .orElse(Lsn.ZERO);
    }
}

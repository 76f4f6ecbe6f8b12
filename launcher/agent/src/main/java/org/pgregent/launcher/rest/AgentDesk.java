package org.pgregent.launcher.rest;

import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.TimeUnit;
import org.pgregent.core.agent.Acceptances;
import org.pgregent.core.agent.Agent;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.agent.OrderBoard.Answer;
import org.pgregent.core.agent.StatusBoard.Pass;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.NodeOrder;
import org.pgregent.core.model.Settings;
import org.pgregent.core.port.Clock;

/** The desk over the agent of this process. */
public final class AgentDesk implements NodeDesk {

    private final Agent agent;
    private final String member;
    private final Clock clock;
    private final Runnable reload;

    /** @param reload reads the configuration again; called on a thread of its own, for it may change the server that answers */
    public AgentDesk(Agent agent, LocalNode local, Clock clock, Runnable reload) {
        this.agent = agent;
        this.member = FailsafeApi.member(local.scope(), local.name().value());
        this.clock = clock;
        this.reload = reload;
    }

    private Optional<Settings> settings() {
        return agent.statusBoard().last().map(Pass::settings);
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
    public Optional<Answer> ask(NodeOrder order, Duration atMost) throws InterruptedException {
        BlockingQueue<Answer> answer = new ArrayBlockingQueue<>(1);
        long id = agent.orders().place(order, answer::add);
        try {
            return Optional.ofNullable(answer.poll(atMost.toMillis(), TimeUnit.MILLISECONDS));
        } finally {
            agent.orders().withdraw(id);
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
        // Before the first HA cycle, Acceptances decides by the saved configuration.
        return settings().map(Settings::failsafeMode).orElse(true);
    }

    @Override
    public Acceptances.Answer accept(NodeName primary, Map<String, Lsn> slots) {
        return agent.acceptances().accept(primary, slots);
    }

    @Override
    public String member() {
        return member;
    }

    @Override
    public Lsn position() {
        return agent.statusBoard()
                .last()
                .flatMap(pass -> pass.node().postgres().wal().position())
                .orElse(Lsn.ZERO);
    }
}

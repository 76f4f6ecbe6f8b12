package org.pgregent.core.sim;

import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.function.Consumer;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.agent.OrderBoard;
import org.pgregent.core.agent.Ports;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.NodeOrder;
import org.pgregent.core.model.Tags;

/** A machine: its clocks, its PostgreSQL, its guard and its agent, which may be restarted many times. */
final class SimNode {

    private final SimCluster cluster;
    private final int index;
    private final NodeName name;
    private final SimClock clock;
    private final SimGuard guard;
    private final PgServer postgres;
    private Optional<SimProcess> process = Optional.empty();
    private Optional<SimAgent> agent = Optional.empty();
    private Optional<SimDcs> dcs = Optional.empty();
    private Optional<SimThread> loop = Optional.empty();
    private boolean poked;
    private boolean mayRestart = true;
    private int lives;

    /** See {@link Fault#NO_THREADS}. */
    long noThreadsUntil;

    /** The agent is down, or about to end, because of a fault or a person. */
    private boolean disturbed;

    private long frozenUntil;
    private long upSince;
    private long passBegan = Long.MAX_VALUE;
    private long forbiddenAt = -1_000_000_000_000L;
    private String said = "";
    private String lostRace = "";
    private long lostRaceAt;

    /** The path in the agent's configuration file. An operator may have mistyped it. */
    String basePath = SimCluster.BASE;

    SimNode(SimCluster cluster, int index) {
        this.cluster = cluster;
        this.index = index;
        this.name = new NodeName("n" + (index + 1));
        this.clock = new SimClock(cluster.scheduler(), cluster.chance().nextLong(1_000_000_000_000_000L));
        this.guard = new SimGuard(this);
        this.postgres = new PgServer(this);
    }

    SimCluster cluster() {
        return cluster;
    }

    int index() {
        return index;
    }

    String name() {
        return name.value();
    }

    NodeName localName() {
        return name;
    }

    SimClock clock() {
        return clock;
    }

    SimGuard guard() {
        return guard;
    }

    PgServer postgres() {
        return postgres;
    }

    Optional<SimProcess> process() {
        return process.filter(SimProcess::isAlive);
    }

    Optional<SimAgent> agent() {
        return agent;
    }

    Optional<SimDcs> dcs() {
        return dcs;
    }

    /** {@code pre_promote} refused the promotion. */
    void forbade() {
        forbiddenAt = cluster.scheduler().now();
    }

    Tags tags() {
        return cluster.setup().tags().get(index);
    }

    /** {@code pre_promote} or a tag keeps this node from leading, even if it has the most WAL. */
    boolean isForbidden() {
        return tags().noFailover()
                || cluster.scheduler().now() - forbiddenAt
                        < cluster.setup().ttl().toNanos() + 10_000_000_000L;
    }

    /** How many agents were started on this machine. */
    int lives() {
        return lives;
    }

    /** For how long the agent has been running without a freeze; zero if it is down or frozen. */
    long upNanos() {
        return agentAnswers()
                ? cluster.scheduler().now() - Math.max(upSince, process.get().frozenUntil())
                : 0;
    }

    /** Whether the running agent has made a decision. */
    boolean hasDecided() {
        return !said.isEmpty();
    }

    /** Whether the reason of its last decision contains these words. While it asks the members again, that of the last race counts. */
    boolean says(String words) {
        boolean asksAgain = said.contains("answers") && cluster.scheduler().now() - lostRaceAt < 5_000_000_000L;
        return (asksAgain ? lostRace : said).contains(words);
    }

    String said() {
        return said;
    }

    boolean agentAnswers() {
        return process().map(p -> !p.isFrozen()).orElse(false) && !isFrozen();
    }

    /** The agent runs, and its current HA cycle is not held up. */
    boolean isPrompt() {
        return agentAnswers() && hasDecided() && passBegan > cluster.scheduler().now() - 300_000_000L;
    }

    /** The whole machine stands still. */
    boolean isFrozen() {
        return frozenUntil - cluster.scheduler().now() > 0;
    }

    /** Frozen for so long that its connections break. */
    boolean isFrozenForLong() {
        return frozenUntil - cluster.scheduler().now() > 5_000_000_000L;
    }

    void freezeMachine(long until) {
        frozenUntil = until;
        cluster.liveness().disturbedUntil(until);
        process().ifPresent(p -> p.freezeUntil(until));
    }

    void whenThawed(Runnable action) {
        if (isFrozen()) {
            cluster.scheduler().at(frozenUntil + 1, () -> whenThawed(action));
        } else {
            action.run();
        }
    }

    void startAgent() {
        if (process().isPresent()) {
            return;
        }
        if (disturbed) {
            disturbed = false;
            cluster.liveness().disturbed();
        }
        lives++;
        upSince = cluster.scheduler().now();
        mayRestart = true;
        SimProcess life = new SimProcess(cluster.scheduler(), name() + "." + lives);
        process = Optional.of(life);
        cluster.trace().add(name(), "agent: started");
        loop = Optional.of(life.start("loop", () -> live(life)));
    }

    private void live(SimProcess life) {
        SimDcs connection = new SimDcs(this, life);
        dcs = Optional.of(connection);
        SplittableRandom chance = cluster.chance().split();
        Ports ports = cluster.mutated(
                this,
                new Ports(
                        connection,
                        new SimPostgres(this, life),
                        new SimDeadman(this, life),
                        new SimPeers(this, life),
                        new SimFailsafe(this, life),
                        clock.seenBy(life),
                        new SimTasks(this, life),
                        new SimScripts(this, life),
                        chance::nextLong,
                        () -> poke(life)));
        SimAgent mine = cluster.maker().make(local(), ports);
        agent = Optional.of(mine);
        SimThread thread = cluster.scheduler().current();
        while (mine.ended().isEmpty()) {
            poked = false;
            passBegan = cluster.scheduler().now();
            Duration sleep = mine.step();
            passBegan = Long.MAX_VALUE;
            tell(mine.sentence());
            mine.voluntaryAction().ifPresent(action -> Availability.check(this, action));
            mine.rule().ifPresent(cluster.rulesThatDecided()::add);
            cluster.decisions().add(name(), mine.action());
            if (!poked && mine.ended().isEmpty()) {
                thread.awaitUntil(cluster.scheduler().now() + Math.max(1_000_000L, sleep.toNanos()));
            }
            thread.sleep(50_000L);
        }
        cluster.trace().add(name(), "agent: ended, " + mine.ended().orElseThrow());
        endAgent();
        restartLater(Duration.ofSeconds(5));
    }

    private void poke(SimProcess life) {
        if (life.isAlive() && process.equals(Optional.of(life))) {
            poked = true;
            loop.ifPresent(SimThread::wake);
        }
    }

    private void tell(String sentence) {
        if (sentence.contains("not the healthiest")) {
            lostRace = sentence;
            lostRaceAt = cluster.scheduler().now();
        }
        if (!sentence.equals(said)) {
            said = sentence;
            cluster.trace().add(name(), "pass: " + sentence);
        }
    }

    /** Restarts the agent as systemd would, unless an operator stopped it or the machine is down. */
    void restartLater(Duration delay) {
        cluster.scheduler().after(delay.toNanos(), () -> {
            if (mayRestart) {
                whenThawed(this::startAgent);
            }
        });
    }

    /** The agent's process ends, even in the middle of an action. PostgreSQL and the guard go on. */
    void endAgent() {
        dcs.ifPresent(SimDcs::drop);
        dcs = Optional.empty();
        agent = Optional.empty();
        postgres.exitHint = () -> {};
        said = "";
        process.ifPresent(SimProcess::end);
    }

    private void disturb() {
        disturbed = true;
        cluster.liveness().disturbed();
    }

    void crashAgent() {
        disturb();
        cluster.trace().add(name(), "FAULT agent crashes");
        if (guard.diesWithTheAgent) {
            guard.end();
        }
        endAgent();
    }

    /** The machine loses power. */
    void crashMachine() {
        disturb();
        cluster.trace().add(name(), "FAULT machine crashes");
        mayRestart = false;
        endAgent();
        guard.end();
        postgres.kill("the machine crashed");
        clock.reboot(cluster.chance().nextLong(1_000_000_000_000_000L));
    }

    void shutDownAgent() {
        agent.ifPresent(a -> {
            cluster.trace().add(name(), "FAULT (a person) shuts the agent down");
            disturb();
            a.requestShutdown();
            loop.ifPresent(SimThread::wake);
            poked = true;
        });
    }

    /** Without an agent the order is lost, like a request to a closed port. */
    void order(NodeOrder order, Consumer<OrderBoard.Answer> asker) {
        agent.filter(a -> agentAnswers()).ifPresent(a -> a.order(order, asker));
    }

    /** Whether the agent's last decision was to release the leader key for its successor. */
    boolean handsOver() {
        return agent.map(SimAgent::handsOver).orElse(false);
    }

    /** Whether the agent is ending while another member could lead. */
    boolean endsAmongOthers() {
        return agent.map(SimAgent::endsAmongOthers).orElse(false);
    }

    void heal() {
        frozenUntil = cluster.scheduler().now();
        process().ifPresent(SimProcess::thaw);
        postgres.diskFullUntil = 0;
        postgres.slowUntil = 0;
        postgres.slowPromoteUntil = 0;
        postgres.silentUntil = 0;
        postgres.rejectsUntil = 0;
        postgres.checkpointsFailUntil = 0;
        postgres.unreadableUntil = 0;
        postgres.recoveryNanos = 0;
        mayRestart = true;
        if (process().isEmpty()) {
            restartLater(Duration.ofSeconds(1 + index));
        }
    }

    void postmasterEnded(Runnable hint) {
        hint.run();
        cluster.ledger().postmasterEnded(this);
    }

    private LocalNode local() {
        Map<String, Object> dynamic = cluster.setup().dynamicConfiguration();
        return new LocalNode(
                "sim",
                name,
                basePath,
                "postgres://" + name + ":5432/postgres",
                "http://" + name + ":8008/patroni",
                tags(),
                Optional.of(dynamic),
                lives > 1 ? Optional.of(dynamic) : Optional.empty(),
                cluster.setup().shortestTtl());
    }
}

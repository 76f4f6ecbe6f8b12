package org.pgregent.core.agent;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.cluster.ClusterReader;
import org.pgregent.core.cluster.MemberFields;
import org.pgregent.core.cluster.MemberWriter;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.CallbackState;
import org.pgregent.core.decide.Decider;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Memory;
import org.pgregent.core.decide.Rule;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.Now;
import org.pgregent.core.model.SafeTimes;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.Tags;
import org.pgregent.core.model.WriteRight;
import org.pgregent.core.rules.RuleBook;
import org.pgregent.dcs.spi.Watch;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.Marker;
import org.slf4j.MarkerFactory;
import org.slf4j.event.Level;

/**
 * The loop: a lease in hand is kept, the world is read, one action is decided and done, this member is published.
 *
 * <p>{@link #step} is called by one thread only, again after the time it returned or as soon as the ports' waker ran. {@link Budget}
 * limits how long it blocks. {@link #requestShutdown}, {@link #orders} and
 * {@link #statusBoard} may be used from any thread.
 */
public final class Agent implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(Agent.class);

    /** Marks lines that repeat with each pass; the log may leave them out if nothing changed. */
    private static final Marker HEARTBEAT = MarkerFactory.getMarker("heartbeat");

    /** An effect that failed is not tried again at once, but soon enough for an election. */
    private static final Duration RETRY_FIRST = Duration.ofMillis(100);

    private static final Duration RETRY_MOST = Duration.ofSeconds(1);

    private static final Duration LEAST_PASS = Duration.ofMillis(300);

    /** The agent's own version, published beside Patroni's. */
    public static final String OWN_VERSION = "0.1.0";

    private final Ports ports;
    private final Decider decider;
    private final StatusBoard board = new StatusBoard();
    private final ConfigWarnings warnings = new ConfigWarnings();
    private final StallWarnings stalls = new StallWarnings();
    private final OrderBoard orders;
    private final ClusterReader clusterReader;
    private final NodeReader nodeReader;
    private final MemberWriter memberWriter;
    private final LeaseKeeper lease;
    private final Budget budget;
    private final TaskRunner tasks;
    private final GuardKeeper guard;
    private final Effects effects;
    private final ClusterNote note;
    private final FailsafeKeeper failsafe;
    private final Watch watch;
    private volatile boolean shutdownRequested;
    private volatile LocalNode local;
    private volatile boolean localChanged;
    private DynamicConfig config;
    private Settings settings;
    private Memory memory;
    private CallbackState told = CallbackState.NOTHING;
    private boolean lastSeenWritable;
    private Duration retryPause = RETRY_FIRST;

    /**
     * The view on which the members were asked, while the DCS is slow. Their answers are judged on this view, because they would be too old
     * after another read.
     */
    private Optional<ClusterView> askedOn = Optional.empty();

    public Agent(LocalNode local, Ports ports) {
        this(local, ports, RuleBook.RULES, LastMomentCheck::rightAndGuard);
    }

    /** For trials of what happens when a rule or the check is missing. */
    Agent(LocalNode local, Ports ports, List<Rule> rules, LastMomentCheck check) {
        this.local = local;
        this.ports = ports;
        this.decider = new Decider(rules);
        ClusterLayout layout = new ClusterLayout(local.basePath());
        this.clusterReader = new ClusterReader(ports.dcs(), layout, ports.clock());
        this.lease = new LeaseKeeper(ports.dcs(), ports.clock());
        this.budget =
                new Budget(ports.clock(), () -> holdsTheKey() ? lease.view().writeRight() : WriteRight.NONE);
        this.tasks = new TaskRunner(ports.tasks(), ports.clock(), ports.waker());
        PeerKeeper peers = new PeerKeeper(ports.peers(), ports.clock(), ports.waker());
        this.memberWriter = new MemberWriter(
                ports.dcs(), layout, ports.clock(), new MemberFields(() -> this.local.addresses(), OWN_VERSION));
        this.failsafe = new FailsafeKeeper(() -> this.local, ports.failsafe(), ports.clock(), ports.waker());
        this.orders = new OrderBoard(ports.waker());
        PostgresWork work = new PostgresWork(ports.postgres(), ports.scripts(), tasks, lease, ports.clock(), check);
        this.note = new ClusterNote(ports.postgres(), layout.base());
        this.nodeReader = new NodeReader(
                () -> this.local, ports.postgres(), ports.deadman(), lease, tasks, peers, failsafe, work, orders, note);
        this.guard = new GuardKeeper(ports.deadman(), lease, failsafe);
        this.effects = new Effects(local, ports.dcs(), layout, guard, lease, peers, failsafe, work, orders);
        this.config = new DynamicConfig(
                local.cachedConfig().or(local::bootstrapConfig).orElse(Map.of()));
        this.settings = settingsOf(config, local);
        this.memory = Memory.startingAt(ports.clock().monotonicNanos());
        this.watch = ports.dcs().watch(layout.wakingKeys(), ports.waker());
        ports.postgres().onExit(ports.waker());
        ports.postgres().onStall(ports.waker());
    }

    public StatusBoard statusBoard() {
        return board;
    }

    /** Where people place what they ask of this node. */
    public OrderBoard orders() {
        return orders;
    }

    public Acceptances acceptances() {
        return failsafe.acceptances();
    }

    /** Asks for a clean end: PostgreSQL is stopped, the key released, and a later pass ends the agent. */
    public void requestShutdown() {
        shutdownRequested = true;
        ports.waker().run();
    }

    /**
     * Takes over what this node's own configuration says now. From any thread; the next pass acts on it.
     *
     * @param postgresql own values that win over those of the cluster's section {@code postgresql}
     */
    public void reconfigure(Tags tags, Map<String, Object> postgresql) {
        local = local.with(tags, postgresql);
        localChanged = true;
        ports.waker().run();
    }

    /** Others find this node's REST interface here from now on. From any thread, but not at once with {@link #reconfigure}. */
    public void reachedAt(String apiUrl) {
        local = local.reachedAt(apiUrl);
        ports.waker().run();
    }

    /** The same for its PostgreSQL, and for the proxy before that if there is one. */
    public void postgresAt(String connUrl, Optional<String> proxyUrl) {
        local = local.postgresAt(connUrl, proxyUrl);
        ports.waker().run();
    }

    /** The exit code, once this agent has ended. No more passes then. */
    public Optional<Integer> ended() {
        return effects.ending().map(Effects.Ending::exitCode);
    }

    public Optional<String> endMessage() {
        return effects.ending().map(Effects.Ending::message);
    }

    /** One pass. What the world does wrong is in the views, not thrown. */
    public Duration step() {
        if (board.last().isEmpty()) {
            // The waits after a start count from here, because the caller may have waited for the DCS for long.
            memory = Memory.startingAt(ports.clock().monotonicNanos());
        }
        budget.begin(
                settings, failsafe.timeForPass(settings.ttl(), budget.isSlow()).orElseGet(this::timeForThisPass));
        ClusterView cluster = askedOn.orElseGet(this::renewAndRead);
        readSettings(cluster);
        NodeView node = readNode(failsafe.timeForPostgres(budget.forPostgres()));
        lastSeenWritable = node.mayBeWritable();
        tellUsers(cluster, node);
        Now now = new Now(
                ports.clock().monotonicNanos(),
                ports.clock().wall(),
                ports.chance().getAsLong());
        Decision decision = decider.decide(cluster, node, settings, now, memory);
        StatusBoard.Pass pass =
                new StatusBoard.Pass(cluster, node, settings, decision, now.monotonicNanos(), now.wall());
        failsafe.decided(pass);
        guard.extend(node.guard());
        boolean changed = board.show(pass);
        log(decision, cluster, changed);
        stalls.after(decision, now, settings.ttl()).ifPresent(LOG::warn);
        memory = decision.memory();
        boolean done = effects.run(decision.action(), new Effects.Context(cluster, settings, config, budget));
        boolean asks = decision.action() instanceof Action.AskPeers && askedOn.isEmpty() && budget.isSlow();
        boolean awaitsAnswers = decision.action() instanceof Action.Wait
                && askedOn.isPresent()
                && node.peers().pending();
        askedOn = asks || awaitsAnswers ? Optional.of(cluster) : Optional.empty();
        // Others wait for a silent primary only while its member key exists, so the guard must act before it expires.
        if (askedOn.isEmpty() && !guard.acknowledged().outlives(lease.view().writeRight())) {
            publish(cluster, node, decision, done);
        }
        note.keep(cluster, node);
        if (effects.ending().isPresent()) {
            end();
        }
        Duration sleep = done ? pauseAfterSuccess(decision) : pauseAfterFailure(decision);
        return budget.end(failsafe.sleep(untilTheStop(sleep, decision, now)));
    }

    /**
     * Lets this node answer a primary in failsafe mode, for a caller that waits for the DCS before the first {@link #step}.
     *
     * @param lastKnown what a former process has saved
     */
    public void prepareForFailsafeRequests(ClusterView lastKnown) {
        board.remember(lastKnown);
        acceptances().observed(lastKnown, readNode(settings.retryTimeout()), settings, false);
    }

    private NodeView readNode(Duration timeout) {
        return nodeReader.read(timeout, settings, effects.claim(), shutdownRequested);
    }

    private ClusterView renewAndRead() {
        boolean leading = holdsTheKey();
        boolean renewed = memory.leader().letsLeaseEnd()
                ? lease.letEnd(budget.forRenewal())
                : lease.renewIfDue(
                        settings, leading || lastSeenWritable, budget.isRenewalUrgent(), budget.forRenewal());
        if (renewed && leading && guard.isArmed()) {
            guard.arm();
        }
        if (renewed && leading && budget.isSlow()) {
            // The limit of this pass came from the previous renewal, and could leave no time for the read.
            budget.begin(settings, lease.left());
        }
        return clusterReader.read(budget.next());
    }

    /** Whether the leader key was attached to the present lease when the DCS last answered. */
    private boolean holdsTheKey() {
        return memory.leader().lease().isPresent()
                && memory.leader().lease().equals(lease.view().id());
    }

    /** Shortens the sleep by the time this pass took after its decision, so that a primary wakes in time to stop. */
    private Duration untilTheStop(Duration sleep, Decision decision, Now decided) {
        boolean writes = lastSeenWritable
                || decision.action() instanceof Action.Task task && task.kind().makesWritable();
        Duration left = lease.left().plusMillis(20);
        return writes && !lease.view().writeRight().isOverAt(decided.monotonicNanos()) && left.compareTo(sleep) < 0
                ? left
                : sleep;
    }

    private void tellUsers(ClusterView cluster, NodeView node) {
        CallbackState.Next next = told.after(cluster, node, settings.paused());
        told = next.told();
        next.callback().ifPresent(callback -> ports.scripts().tell(settings.postgres(), callback));
    }

    /**
     * No pass lasts longer than a ttl, or than until a primary must begin to stop. When that time has come, a pass
     * of a node that may be writable waits for no call: two calls to a silent store would use up the whole stop margin.
     */
    private Duration timeForThisPass() {
        long now = ports.clock().monotonicNanos();
        Duration left = lease.view().writeRight().leftAt(now);
        boolean leads = holdsTheKey() && lease.view().isHeld();
        if (!leads && lastSeenWritable) {
            // A former process of this agent led: only the guard knows until when PostgreSQL may write.
            WriteRight adopted = ports.deadman().observe().writeRight(SafeTimes.of(settings.ttl()));
            left = adopted.exists() ? adopted.leftAt(now) : settings.retryTimeout();
        } else if (!leads || (left.isZero() && !lastSeenWritable)) {
            // If the guard is not disarmed before its deadline, a hardware watchdog resets the machine.
            return guard.isAboutToEnd(now, SafeTimes.of(settings.ttl())) ? LEAST_PASS : settings.ttl();
        }
        // With a lease of 2 s the guard acts 250 ms after the stop is due, and the pass must have ended by then.
        Duration least = lease.view()
                .times()
                .map(times -> times.killMargin().multipliedBy(4).dividedBy(5))
                .filter(room -> room.compareTo(LEAST_PASS) < 0)
                .orElse(LEAST_PASS);
        return left.compareTo(least) > 0 ? left : least;
    }

    private static Settings settingsOf(DynamicConfig config, LocalNode local) {
        return Settings.from(config.withLocal(local.postgresql()), local.shortestTtl());
    }

    private void readSettings(ClusterView cluster) {
        boolean given = cluster.reachable()
                && cluster.config().map(c -> !c.value().document().isEmpty()).orElse(false);
        boolean again = localChanged;
        localChanged = false;
        if (given
                && !cluster.config().get().value().equals(config)
                && warnings.isUsable(cluster.config().get().value())) {
            config = cluster.config().get().value();
            again = true;
        }
        if (again) {
            settings = settingsOf(config, local);
        }
        warnings.tell(settings, lease.view());
    }

    /** A changed mind at INFO, the same again at DEBUG. */
    private void log(Decision decision, ClusterView cluster, boolean changed) {
        Level level = changed ? Level.INFO : Level.DEBUG;
        boolean idle = decision.because().startsWith("no action. ");
        LOG.atLevel(idle ? Level.DEBUG : level)
                .addMarker(HEARTBEAT)
                .log(
                        "Lock owner: {}; I am {}",
                        cluster.leader().map(l -> l.name().value()).orElse("None"),
                        local.name());
        LOG.atLevel(level).addMarker(HEARTBEAT).log("{}{}", settings.paused() ? "PAUSE: " : "", decision.because());
    }

    /** Whether this node has the leader key after this pass. */
    private static boolean leads(Decision decision, boolean done) {
        Action action = decision.action();
        if (action instanceof Action.AcquireLeadership || action instanceof Action.TakeOverLeadership) {
            return done;
        }
        boolean givenUp = action instanceof Action.ReleaseLeadership || action instanceof Action.HandOver;
        return !givenUp && decision.memory().leader().lease().isPresent();
    }

    private static boolean isToBecomePrimary(Decision decision, NodeView node) {
        return node.postgres().isReplica()
                || decision.memory().promotion().announced()
                || node.runningTask().map(task -> task.kind().makesWritable()).orElse(false);
    }

    private void publish(ClusterView cluster, NodeView before, Decision decision, boolean done) {
        boolean unchanged =
                decision.action() instanceof Action.Wait || decision.action() instanceof Action.KeepLeadership;
        NodeView node = unchanged ? before : readNode(budget.forPostgres());
        boolean noSync = decision.memory().standby().isUnfit();
        memberWriter.publish(
                cluster,
                noSync ? node.with(node.tags().withNoSync(), node.postgres()) : node,
                leads(decision, done) && isToBecomePrimary(decision, node),
                decision.memory().restart().planned(),
                settings.paused(),
                lease.lease(),
                settings.loopWait(),
                budget.next());
    }

    private Duration pauseAfterSuccess(Decision decision) {
        retryPause = RETRY_FIRST;
        return decision.revisitIn();
    }

    private Duration pauseAfterFailure(Decision decision) {
        Duration pause = retryPause;
        Duration twice = retryPause.multipliedBy(2);
        retryPause = twice.compareTo(RETRY_MOST) < 0 ? twice : RETRY_MOST;
        Duration left = lease.view().writeRight().leftAt(ports.clock().monotonicNanos());
        boolean pressing = lease.view().isHeld() && left.compareTo(pause) < 0;
        Duration sleep = pressing ? left.plusMillis(20) : pause;
        return decision.revisitIn().isZero() || decision.revisitIn().compareTo(sleep) > 0
                ? sleep
                : decision.revisitIn();
    }

    /** The guard ends too, unless PostgreSQL may still be writable without an agent. */
    private void end() {
        LOG.info("{}", effects.ending().orElseThrow().message());
        boolean writable = readNode(Duration.ofSeconds(3)).mayBeWritable();
        if (!writable || settings.paused()) {
            ports.deadman().disarm(Duration.ofSeconds(1));
            ports.deadman().quit(Duration.ofSeconds(2));
        }
    }

    /** Ends the watch. The ports are closed by the caller that made them. */
    @Override
    public void close() {
        watch.close();
    }
}

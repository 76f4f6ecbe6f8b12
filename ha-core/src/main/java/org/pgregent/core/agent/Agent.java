package org.pgregent.core.agent;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.cluster.ClusterReader;
import org.pgregent.core.cluster.MemberFields;
import org.pgregent.core.cluster.MemberWriter;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Announcement;
import org.pgregent.core.decide.CallbackState;
import org.pgregent.core.decide.Decider;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.GuardDeadline;
import org.pgregent.core.decide.Memory;
import org.pgregent.core.decide.Rule;
import org.pgregent.core.model.AgentRestart;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.GenerationView;
import org.pgregent.core.model.MaintenanceMarks;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.Now;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.SafeTimes;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.StandbyCluster;
import org.pgregent.core.model.StatusView;
import org.pgregent.core.model.Tags;
import org.pgregent.core.model.WriteRight;
import org.pgregent.core.port.Postgres;
import org.pgregent.core.rules.RuleBook;
import org.pgregent.dcs.spi.Watch;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.Marker;
import org.slf4j.MarkerFactory;
import org.slf4j.event.Level;

/**
 * The HA loop. Each cycle renews the lease, reads the DCS and the local node, decides on one action, executes it, and
 * updates the member key. A single thread calls {@link #step}, and again after the returned delay or when
 * {@link Ports#waker} has run. {@link #requestShutdown}, {@link #requests} and {@link #statusBoard} are thread-safe.
 */
public final class Agent implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(Agent.class);

    /** Marks log lines that repeat in every HA cycle, so that the logger can suppress duplicates. */
    private static final Marker HEARTBEAT = MarkerFactory.getMarker("heartbeat");

    /** The initial delay before a failed action is retried. It is short enough not to hold up a leader election. */
    private static final Duration INITIAL_RETRY_DELAY = Duration.ofMillis(100);

    private static final Duration MAX_RETRY_DELAY = Duration.ofSeconds(1);

    private static final Duration MIN_CYCLE_TIME = Duration.ofMillis(300);

    public static final String OWN_VERSION = "0.1.0";

    private final Ports ports;
    private final Decider decider;
    private final StatusBoard board = new StatusBoard();
    private final TransitionLog transitions = new TransitionLog();
    private final ConfigWarnings warnings = new ConfigWarnings();
    private final StallWarnings stalls = new StallWarnings();
    private final Map<String, Object> announced = new TreeMap<>();
    private final IdlePeriod idle = new IdlePeriod();
    private final PendingRequests requests;
    private final ClusterReader clusterReader;
    private final NodeReader nodeReader;
    private final MemberWriter memberWriter;
    private final LeaseKeeper lease;
    private final CycleBudget budget;
    private final TaskRunner tasks;
    private final GuardKeeper guard;
    private final ActionExecutor executor;
    private final MembershipRecord membershipRecord;
    private final EvidenceKeeper evidence;
    private final RecoveryWatch recoveries;
    private final FailsafeKeeper failsafe;
    private final Watch watch;
    private volatile boolean shutdownRequested;
    private volatile Optional<String> restartableProcess = Optional.empty();
    private volatile LocalNode local;
    private volatile boolean localChanged;
    private DynamicConfig config;
    private Settings settings;
    private Memory memory;
    private CallbackState callbackState = CallbackState.NOTHING;
    private boolean lastSeenWritable;
    private Duration retryDelay = INITIAL_RETRY_DELAY;

    /** The cluster state from the DCS that the next HA cycle reuses; see {@link Decision#keepsRead}. */
    private Optional<ClusterView> clusterAtPeerQuery = Optional.empty();

    public Agent(LocalNode local, Ports ports) {
        this(local, ports, RuleBook.RULES, LastMomentCheck::rightAndGuard);
    }

    /** A constructor for tests, which can omit an HA rule or replace the {@link LastMomentCheck}. */
    Agent(LocalNode local, Ports ports, List<Rule> rules, LastMomentCheck check) {
        this.local = local;
        this.ports = ports;
        this.decider = new Decider(rules);
        ClusterLayout layout = new ClusterLayout(local.basePath());
        this.clusterReader = new ClusterReader(ports.dcs(), layout, ports.clock());
        this.lease = new LeaseKeeper(ports.dcs(), layout.base(), ports.clock());
        this.budget = new CycleBudget(
                ports.clock(), () -> holdsLeaderKey() ? lease.view().writeRight() : WriteRight.NONE);
        this.tasks = new TaskRunner(ports.tasks(), ports.clock(), ports.waker());
        PeerKeeper peers = new PeerKeeper(ports.peers(), ports.clock(), ports.waker());
        this.memberWriter = new MemberWriter(
                ports.dcs(), layout, ports.clock(), new MemberFields(() -> this.local.addresses(), OWN_VERSION));
        this.failsafe = new FailsafeKeeper(() -> this.local, ports.failsafe(), ports.clock(), ports.waker());
        this.requests = new PendingRequests(ports.waker());
        PostgresTasks work = new PostgresTasks(ports.postgres(), ports.scripts(), tasks, lease, ports.clock(), check);
        this.recoveries = new RecoveryWatch(local, ports.recoveries(), ports.clock(), ports.waker());
        this.membershipRecord = new MembershipRecord(ports.postgres(), layout.base(), recoveries);
        this.evidence = new EvidenceKeeper(ports.postgres(), layout.base());
        this.nodeReader = new NodeReader(
                () -> this.local,
                ports.postgres(),
                ports.clients(),
                ports.generations(),
                ports.guard(),
                lease,
                tasks,
                peers,
                failsafe,
                work,
                requests,
                membershipRecord);
        this.guard = new GuardKeeper(ports.guard(), lease, failsafe);
        this.executor = new ActionExecutor(
                local, ports.dcs(), layout, guard, lease, peers, failsafe, work, requests, ports.generations());
        // Until this node has joined a standby cluster, the configuration saved in its data directory is the source's,
        // which would make this node a second primary.
        boolean isCopyOfSource = local.bootstrapConfig()
                        .map(DynamicConfig::new)
                        .flatMap(StandbyCluster::of)
                        .isPresent()
                && membershipRecord.read().here().isEmpty()
                && !wasPrimary(ports.postgres());
        this.config = new DynamicConfig(local.cachedConfig()
                .filter(saved -> !isCopyOfSource)
                .or(local::bootstrapConfig)
                .orElse(Map.of()));
        this.settings = settingsOf(config, local);
        this.memory = Memory.startingAt(ports.clock().monotonicNanos());
        this.watch = ports.dcs().watch(layout.watchedKeys(), () -> {
            idle.interrupt();
            ports.waker().run();
        });
        ports.postgres().onExit(ports.waker());
        ports.postgres().onStall(ports.waker());
    }

    /**
     * Whether the local PostgreSQL is a primary, or last ran as one. The bootstrap section does not show this, because
     * it stays unchanged when a standby cluster is promoted.
     */
    private static boolean wasPrimary(Postgres postgres) {
        PostgresView pg = postgres.observe(Duration.ofSeconds(3));
        if (pg.isPrimary()) {
            return true;
        }
        return !pg.standbySignal()
                && !postgres.isCopied()
                && pg.control().filter(Control::wasPrimary).isPresent();
    }

    public StatusBoard statusBoard() {
        return board;
    }

    public PendingRequests requests() {
        return requests;
    }

    public RecoveryWatch recoveries() {
        return recoveries;
    }

    /**
     * Asks the known members whether {@code regent recover} has continued the cluster without this node. This is called
     * while the agent waits for the DCS, before the first {@link #step}.
     */
    public void checkForRecovery() {
        recoveries.poll(evidence.members(), ClusterView.UNKNOWN, settings);
    }

    public FailsafeResponder failsafeResponder() {
        return failsafe.responder();
    }

    /** Makes the following HA cycles stop PostgreSQL, release the leader key and stop the agent. */
    public void requestShutdown() {
        shutdownRequested = true;
        ports.waker().run();
    }

    /** Sets the random ID by which an {@link AgentRestart} requests this agent's exit. */
    public void allowRestart(String process) {
        restartableProcess = Optional.of(process);
    }

    /**
     * Whether the agent exits in order to be started again. This requires a pause, in which a shutdown leaves
     * PostgreSQL running. Only the HA loop's thread may call this.
     */
    public boolean isToldToRestart() {
        return settings.paused()
                && AgentRestart.in(config)
                        .flatMap(restart -> restartableProcess.filter(restart::tellsToExit))
                        .isPresent();
    }

    /** Applies reloaded tags and local {@code postgresql} overrides from the next HA cycle on. Thread-safe. */
    public void reconfigure(Tags tags, Map<String, Object> postgresql) {
        local = local.with(tags, postgresql);
        localChanged = true;
        idle.interrupt();
        ports.waker().run();
    }

    /** Changes the published REST API URL. Any thread may call this, but not concurrently with {@link #reconfigure}. */
    public void setApiUrl(String apiUrl) {
        local = local.withApiUrl(apiUrl);
        idle.interrupt();
        ports.waker().run();
    }

    /** Changes the published PostgreSQL and proxy URLs. Must not run concurrently with {@link #reconfigure}. */
    public void setPostgresUrls(String connUrl, Optional<String> proxyUrl) {
        local = local.withPostgresUrls(connUrl, proxyUrl);
        idle.interrupt();
        ports.waker().run();
    }

    /**
     * Publishes an informational field in the member key; no HA decision depends on it. An empty value removes the
     * field. Only the HA loop's thread may call this.
     */
    public void announce(String field, Map<String, ?> value) {
        announced.compute(field, (same, old) -> value.isEmpty() ? null : value);
    }

    /** Returns the exit code once the agent has stopped. {@link #step} must not be called after that. */
    public Optional<Integer> exitCode() {
        return executor.exitStatus().map(ActionExecutor.ExitStatus::exitCode);
    }

    public Optional<String> exitMessage() {
        return executor.exitStatus().map(ActionExecutor.ExitStatus::message);
    }

    /**
     * Runs one HA cycle, if one is needed, and returns the delay until the next. DCS and PostgreSQL failures are not
     * thrown.
     */
    public Duration step() {
        return idle.sleep(ports.clock(), this::readNode).orElseGet(this::runCycle);
    }

    private Duration runCycle() {
        if (board.last().isEmpty()) {
            // Start the HA rules' timers now, so that the wait for the DCS at agent startup does not count.
            memory = Memory.startingAt(ports.clock().monotonicNanos());
        }
        // Until the members have accepted this primary, the lease is the limit. It may just have been replaced by a
        // shorter one.
        Duration byLease = cycleTimeLimit();
        budget.begin(
                settings,
                failsafe.cycleTimeLimit(settings.ttl(), budget.isSlow())
                        .filter(limit -> failsafe.right().exists() || limit.compareTo(byLease) < 0)
                        .orElse(byLease));
        ClusterView keys = clusterAtPeerQuery.orElseGet(this::renewAndRead);
        readSettings(keys);
        recoveries.poll(evidence.members(), keys, settings);
        NodeView node = readNode(failsafe.timeForPostgres(budget.forPostgres()), true);
        ClusterView cluster = evidence.correct(keys, node);
        lastSeenWritable = node.mayBeWritable();
        recoveries.observed(node);
        runCallbacks(cluster, node);
        Now now = new Now(
                ports.clock().monotonicNanos(),
                ports.clock().wall(),
                ports.randomSeeds().getAsLong());
        Decision decision = decider.decide(cluster, node, settings, now, memory);
        StatusBoard.Cycle cycle =
                new StatusBoard.Cycle(cluster, node, settings, decision, now.monotonicNanos(), now.wall());
        failsafe.decided(cycle);
        guard.extend(node.guard());
        boolean changed = board.publish(cycle);
        log(decision, cluster, changed);
        stalls.after(decision, cluster.timeline(), now, settings.ttl()).ifPresent(LOG::warn);
        stalls.firstWarning(decision, now, settings.loopWait().plus(settings.retryTimeout()))
                .ifPresent(LOG::warn);
        transitions.log(memory, cycle);
        memory = decision.memory();
        decision.poolerPlan(cluster, settings).ifPresent(ports.clients()::apply);
        boolean done =
                executor.run(decision.action(), new ActionExecutor.Context(cluster, node, settings, config, budget));
        clusterAtPeerQuery = decision.keepsRead(node, clusterAtPeerQuery.isPresent(), budget.isSlow())
                ? Optional.of(keys)
                : Optional.empty();
        // Skip the member key update if the current lease expires before the guard's deadline. The key would vanish
        // while PostgreSQL may still accept writes, and other members wait for an unresponsive primary only while its
        // member key exists.
        if (clusterAtPeerQuery.isEmpty()
                && !guard.acknowledged().outlives(lease.view().writeRight())) {
            publish(cluster, node, decision, done);
        }
        membershipRecord.update(cluster, node);
        idle.after(cycle, clusterReader.isUnchanged() && !budget.isSlow());
        if (executor.exitStatus().isPresent()) {
            prepareExit();
        }
        Duration sleep = done ? delayAfterSuccess(decision) : delayAfterFailure(decision);
        return budget.end(failsafe.sleep(capSleepAtLease(sleep, decision, now)));
    }

    /** Returns the dynamic configuration that is in effect. Only the HA loop's thread may call this. */
    public DynamicConfig dynamicConfig() {
        return config;
    }

    /** Lets this node answer failsafe requests before the first {@link #step}, using a saved cluster state. */
    public void prepareForFailsafeRequests(ClusterView lastKnown) {
        board.remember(lastKnown);
        failsafeResponder().updateState(lastKnown, readNode(settings.retryTimeout()), settings, false);
    }

    private NodeView readNode(Duration timeout) {
        return readNode(timeout, false);
    }

    private NodeView readNode(Duration timeout, boolean forDecision) {
        boolean exiting = shutdownRequested || isToldToRestart();
        boolean stopping = tasks.view()
                .filter(task -> task.isRunning() && !task.kind().keepsPostgresRunning())
                .isPresent();
        boolean mayDrain = exiting
                || memory.handover().stop().isPresent()
                || memory.restart().underWay().isPresent();
        return nodeReader.read(
                timeout,
                settings,
                MaintenanceMarks.in(config),
                executor.claim(),
                exiting,
                forDecision && mayDrain && !stopping);
    }

    private ClusterView renewAndRead() {
        boolean leading = holdsLeaderKey();
        boolean renewed = memory.leader().letsLeaseExpire()
                ? lease.letExpire(budget.forRenewal())
                : lease.renewIfDue(settings, leading || lastSeenWritable, budget.isRenewalUrgent(), budget::forRenewal);

        if (renewed && leading && budget.isSlow()) {
            // Recompute this cycle's time limit from the renewed lease; the old one may be too short to read the DCS.
            budget.begin(settings, lease.left());
        }
        Duration timeout = budget.nextTimeout();

        boolean extend = renewed && leading && guard.isArmed();
        Optional<ClusterView> known = lease.keysOfRenewal()
                .map(keys ->
                        clusterReader.parse(keys, lease.view().renewedNanos().orElseThrow()));
        // The guard's deadline is normally extended after the DCS is read. If the current deadline could pass during
        // the read, it is extended first.
        if (extend && known.isEmpty() && !guard.canWaitUntil(ports.clock().monotonicNanos() + timeout.toNanos())) {
            guard.arm();
            return clusterReader.read(budget.nextTimeout());
        }
        ClusterView cluster = known.orElseGet(() -> clusterReader.read(timeout));
        GuardDeadline deadline = GuardDeadline.after(cluster, local.name(), lease.view(), leading, extend);
        if (deadline == GuardDeadline.EXTEND && (extend || guard.isArmed())) {
            guard.arm();
        } else if (deadline == GuardDeadline.LIMIT_THE_CYCLE) {
            budget.endBy(
                    guard.acknowledged().writeRight(lease.view().writeRight().times()));
        }
        return cluster;
    }

    /** Whether the leader key was attached to this node's current lease when the DCS last answered. */
    private boolean holdsLeaderKey() {
        return memory.leader().lease().isPresent()
                && memory.leader().lease().equals(lease.view().id());
    }

    /** Caps a primary's sleep at the time left on its lease, so that the agent wakes in time to stop PostgreSQL. */
    private Duration capSleepAtLease(Duration sleep, Decision decision, Now decided) {
        boolean becomesWritable =
                decision.action() instanceof Action.Task task && task.kind().makesWritable();
        boolean writes = lastSeenWritable || becomesWritable;
        Duration left = lease.left().plusMillis(20);
        return writes && !lease.view().writeRight().isOverAt(decided.monotonicNanos()) && left.compareTo(sleep) < 0
                ? left
                : sleep;
    }

    private void runCallbacks(ClusterView cluster, NodeView node) {
        CallbackState.Next next = callbackState.after(cluster, node, settings);
        callbackState = next.reported();
        next.callback().ifPresent(callback -> ports.scripts().runCallback(settings.postgres(), callback));
    }

    /**
     * Returns the time limit of an HA cycle: one ttl or, on a primary, the time until PostgreSQL must begin to stop.
     * Once that time has passed, the limit is very short, so that an unresponsive DCS cannot delay the stop.
     */
    private Duration cycleTimeLimit() {
        long now = ports.clock().monotonicNanos();
        Duration left = lease.view().writeRight().leftAt(now);
        boolean leads = holdsLeaderKey() && lease.view().isHeld();
        if (!leads && lastSeenWritable) {
            // PostgreSQL may be writable without our lease, as after an agent restart: use the guard's deadline.
            WriteRight adopted = ports.guard().observe().writeRight(SafeTimes.of(settings.ttl()));
            left = adopted.exists() ? adopted.leftAt(now) : settings.retryTimeout();
        } else if (!leads || (left.isZero() && !lastSeenWritable)) {
            // Keep the cycle short if the guard's deadline is near: unless the agent clears that deadline in time, a
            // hardware watchdog resets the machine.
            return guard.isDeadlineNear(now, SafeTimes.of(settings.ttl())) ? MIN_CYCLE_TIME : settings.ttl();
        }
        // The minimum cycle time must be less than the gap between the agent stopping PostgreSQL and the guard killing
        // it, or the guard would act first. With a 2 s lease, that gap is only 250 ms.
        Duration minimum = lease.view()
                .times()
                .map(times -> times.killMargin().multipliedBy(4).dividedBy(5))
                .filter(gap -> gap.compareTo(MIN_CYCLE_TIME) < 0)
                .orElse(MIN_CYCLE_TIME);
        return left.compareTo(minimum) > 0 ? left : minimum;
    }

    private static Settings settingsOf(DynamicConfig config, LocalNode local) {
        return Settings.from(
                AgentRestart.seenBy(local.name(), config).withLocal(local.postgresql()), local.shortestTtl());
    }

    private void readSettings(ClusterView cluster) {
        boolean hasConfig = cluster.reachable()
                && cluster.config().map(c -> !c.value().document().isEmpty()).orElse(false);
        boolean settingsChanged = localChanged;
        localChanged = false;
        if (hasConfig && !cluster.config().get().value().equals(config)) {
            DynamicConfig offered = cluster.config().get().value();
            DynamicConfig accepted = warnings.isUsable(offered) ? offered : offered.withCheckedKeysOf(config);
            settingsChanged |= !accepted.equals(config);
            config = accepted;
        }
        if (settingsChanged) {
            settings = settingsOf(config, local);
        }
        warnings.logChanges(settings, lease.view());
    }

    private void log(Decision decision, ClusterView cluster, boolean changed) {
        // A reason that is logged as a warning is not repeated at level INFO.
        Level level = changed && !decision.warning().equals(Optional.of(decision.because())) ? Level.INFO : Level.DEBUG;
        boolean idle = decision.because().startsWith("no action. ");
        LOG.atLevel(idle ? Level.DEBUG : level)
                .addMarker(HEARTBEAT)
                .log(
                        "Lock owner: {}; I am {}",
                        cluster.leader().map(l -> l.name().value()).orElse("None"),
                        local.name());
        LOG.atLevel(level).addMarker(HEARTBEAT).log("{}{}", settings.paused() ? "PAUSE: " : "", decision.because());
    }

    private void publish(ClusterView cluster, NodeView before, Decision decision, boolean done) {
        // Of all actions, only the start or cancellation of a task changes what the member key says about PostgreSQL.
        boolean changed = decision.action() instanceof Action.Task || decision.action() instanceof Action.CancelTask;
        NodeView node = changed ? readNode(budget.forPostgres()) : before;
        Announcement announcement = Announcement.after(decision, done, node, settings);
        Map<String, Object> fields = new TreeMap<>(announcement.fields());
        fields.putAll(announced);
        if (cluster.generationKey().isPresent() || !node.generation().equals(GenerationView.NONE)) {
            fields.put(GenerationView.FIELD, node.generation().fields());
        }
        evidence.lostFloors().ifPresent(floors -> fields.put(StatusView.FLOORS, floors.fields()));
        memberWriter.publish(
                cluster,
                node.with(announcement.tags(), node.postgres()),
                announcement.role(),
                fields,
                decision.memory().restart().planned(),
                settings.paused(),
                lease.lease(),
                settings.loopWait(),
                budget.nextTimeout());
    }

    private Duration delayAfterSuccess(Decision decision) {
        retryDelay = INITIAL_RETRY_DELAY;
        return decision.revisitIn();
    }

    private Duration delayAfterFailure(Decision decision) {
        Duration delay = retryDelay;
        Duration twice = retryDelay.multipliedBy(2);
        retryDelay = twice.compareTo(MAX_RETRY_DELAY) < 0 ? twice : MAX_RETRY_DELAY;
        Duration left = lease.view().writeRight().leftAt(ports.clock().monotonicNanos());
        boolean leaseExpiresFirst = lease.view().isHeld() && left.compareTo(delay) < 0;
        Duration sleep = leaseExpiresFirst ? left.plusMillis(20) : delay;
        return decision.revisitIn().isZero() || decision.revisitIn().compareTo(sleep) > 0
                ? sleep
                : decision.revisitIn();
    }

    /**
     * Stops the guard when the agent exits, unless PostgreSQL may be writable. In maintenance mode the guard is stopped
     * even then, so that a primary keeps running. During a promotion the guard stays in either mode, because the
     * operator does not know of the new primary.
     */
    private void prepareExit() {
        LOG.info("{}", executor.exitStatus().orElseThrow().message());
        NodeView node = readNode(Duration.ofSeconds(3));
        boolean mayKeepRunning = settings.paused() && !node.isBecomingPrimary();
        if (!node.mayBeWritable() || mayKeepRunning) {
            ports.guard().disarm(Duration.ofSeconds(1));
            ports.guard().quit(Duration.ofSeconds(2));
        }
    }

    /** Cancels the DCS watch. The caller that created the {@link Ports} closes them. */
    @Override
    public void close() {
        watch.close();
    }
}

package org.pgregent.core.decide;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.pgregent.core.model.AgentRestart;
import org.pgregent.core.model.ClientsView;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.DrainKey;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.Evidence;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.Floors;
import org.pgregent.core.model.Floors.Floor;
import org.pgregent.core.model.GenerationKey;
import org.pgregent.core.model.GenerationView;
import org.pgregent.core.model.GuardView;
import org.pgregent.core.model.HistoryEntry;
import org.pgregent.core.model.LeaseView;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.Membership;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.NodeRequest;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.Now;
import org.pgregent.core.model.PeerAnswers;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.QuorumRecovery;
import org.pgregent.core.model.RecoveryNotice;
import org.pgregent.core.model.RecoveryView;
import org.pgregent.core.model.RestartPlan;
import org.pgregent.core.model.RestartRequest;
import org.pgregent.core.model.SafeTimes;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.StandbyCluster;
import org.pgregent.core.model.StatusView;
import org.pgregent.core.model.SystemId;
import org.pgregent.core.model.Tags;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.model.WalEnd;
import org.pgregent.core.stop.Phase;
import org.pgregent.core.stop.PlannedStop;
import org.pgregent.core.stop.Purpose;

/**
 * The inputs of one HA cycle of node n1, parsed from text. The first token of each line names the input:
 *
 * <pre>
 * cluster leader=n2 init=ID optime=100 history=1/n2
 *     floor=90/2                 the published floor and its timeline (memory floor=90/2 optime=100: the saved one)
 *     next-floor                 the next timeline has a floor too, which is still zero
 *     accept-loss                the failover request accepts the loss of commits
 *     unreachable                the DCS is unreachable
 *     leader=NAME/other          the leader key is not attached to this node's lease
 *     failover=n1/n2@+60s        leader/candidate, both optional, and the scheduled time
 *     drain=n1                   the /regent_drain key of leader n1; no-drain: the switchover skips the drain
 *     published=n2:95,perm:90    the slot positions in the /status key
 *     reserved-tl=2              the last timeline reserved for a promotion (memory next=2: by this node)
 *     failover-slot=b            the primary's failover slot; catalog-xmin=n1:700 is that of its physical slots
 *     standby-led=3              a standby leader wrote the /status key when /history ended with timeline 3
 * member n2 primary lsn=100 tl=2 state=… tags=nofailover,clonefrom no-checkpoint
 *     pgregent                   runs pgregent
 *     saved-floor=90             has saved a floor that the DCS has lost
 *     poolers=serving|drained    has poolers; with poolers=silent, its agent has not seen the drain
 *     no-address                 has published no conn_url
 *     outside                    follows a primary that is not a member in this DCS
 *     not-streaming              does not stream from this node
 *     promoted                   is about to become primary
 *     standby_leader, ready=a    leads a standby cluster; reports logical slot a as ready
 * node replica lsn=90 tl=1 started=-60s pending request=restart/role:replica
 *     lease=none|lost|15s        15s is the time until a primary must stop
 *     unusable-config            the agent has rejected the dynamic configuration
 *     old-ttl                    the ttl of the lease differs from the configured ttl
 *     poolers=serving|paused|drained, session=cooperating|plain   the session is in a transaction
 *     guard=absent|idle|armed
 *     never-member               was never a member of this cluster
 *     upgraded                   was a member, with another system identifier
 *     removed                    'regent recover' on n3 has removed this node
 *     recovery-unchecked         the members have not been queried for a recovery yet
 *     returned=n2                a machine that 'regent recover' has removed answers again
 *     archived-tl=5              'regent recover' on this node has found that timeline in the archive
 *     copied, moved              was a member on another machine, or under another scope
 *     slots=n2 idle-slots        inactive slots; feedback: inactive and with an xmin
 *     slots=a:logical,b:failover,c:synced   (failover and synced slots exist since PostgreSQL 17)
 *     lost-slots                 the slots are invalid; a logical slot is at LSN 90 with catalog_xmin 700
 *     newest-tl=3                has the history file of timeline 3
 *     tl=2 fork=70               left timeline 1 at LSN 70; with history=1 the cluster left it at 50
 *     replica low-parameters     replay has paused because the primary has a higher max_connections
 *     replica replay-paused      an operator has paused replay
 *     running rejects            PostgreSQL rejects the agent's credentials
 *     starting shutting-down     a smart shutdown is in progress
 *     task=STOP/DONE since=20s   the background task; without a phase it is running
 * settings pause use_pg_rewind ttl=30 ignore_slots=type:logical,name:a
 *     slots                      one permanent physical slot, perm; slots=a:logical,b:standby defines others
 *     standby_cluster            the source is far:5432; with standby_cluster=archive there is only a restore_command
 * memory led leaderless=3s lastLeader=n2 verdict=n2/2/DIVERGED failed=CLONE asked=5s/n2 handover=STOP/80
 *     handedOver=1s unseen=25s dcsUnreachable back=2s decided=100 retried withData=n2 seenTimeline=2
 *     received=100 receivedFor=8s restarting=CHECKPOINT scheduled=+60s/role:replica
 *     draining=1s drainSeen=1s   the time since this leader began a drain, and since it saw the key
 *     cooperated                 the last listing of the sessions contained a cooperating one
 *     stopSeen                   this node has seen the leader that wrote the key stop PostgreSQL
 *     justRenewed                the previous HA cycle renewed the lease
 *     backingOff                 the failed tasks may not be repeated yet
 *     acquiredOnRequest          this node acquired the leader key because of the /failover key
 *     backoff=20s                how much longer this node stays out of the leader election
 *     broken=400s                the time since the primary's last sign of life
 *     standbysAt=90              the members' WAL position in the previous HA cycle
 * peers asked=1s n3=100/1 n2=unreachable n4=primary n5=down
 * announcement                   the expected result includes the {@link Announcement}
 * failsafe key=n1,n2             see {@link FailsafeTokens}
 * </pre>
 *
 * <p>{@link SyncTokens} describes the tokens for synchronous replication, and {@link GenerationTokens} those for
 * restores and upgrades.
 */
final class Scenario {

    static final String ID = "7710461402056691073";
    static final String OTHER_ID = "7710461402056690000";
    static final long NOW = Duration.ofHours(1).toNanos();
    private static final Duration DRAIN_TIMEOUT = Duration.ofSeconds(2);
    private static final String LEASE = "lease-1";

    private final Map<String, Object> config = new LinkedHashMap<>();
    private final List<MemberView> members = new ArrayList<>();
    private Tokens cluster = new Tokens("");
    private Tokens node = new Tokens("stopped");
    private Tokens memory = new Tokens("");
    private Optional<Versioned<GenerationKey>> generation = Optional.empty();
    private Tokens peers = new Tokens("");
    private FailsafeTokens failsafe = new FailsafeTokens(Map.of());

    /** The tokens of one scenario line, each either {@code name=value} or a bare name. */
    static final class Tokens {
        private final Map<String, String> tokens = new LinkedHashMap<>();

        Tokens(String line) {
            for (String token : line.trim().split("\\s+")) {
                int eq = token.indexOf('=');
                tokens.put(eq < 0 ? token : token.substring(0, eq), eq < 0 ? "" : token.substring(eq + 1));
            }
        }

        boolean has(String token) {
            return tokens.containsKey(token);
        }

        Optional<String> get(String token) {
            return Optional.ofNullable(tokens.get(token));
        }

        Optional<Long> number(String token) {
            return get(token).map(Long::parseLong);
        }

        Optional<Duration> time(String token) {
            return get(token).map(Scenario::seconds);
        }
    }

    private static Duration seconds(String text) {
        return Duration.ofMillis(Math.round(Double.parseDouble(text.replace("s", "")) * 1000));
    }

    static Scenario parse(List<String> lines) {
        Scenario scenario = new Scenario();
        scenario.config.put("ttl", 30);
        for (String line : lines) {
            String key = line.split("\\s+", 2)[0];
            String rest = line.substring(key.length());
            switch (key) {
                case "cluster" -> scenario.cluster = new Tokens(rest);
                case "member" -> scenario.members.add(member(rest.trim()));
                case "node" -> scenario.node = new Tokens(rest);
                case "settings" -> scenario.settings(new Tokens(rest));
                case "memory" -> scenario.memory = new Tokens(rest);
                case "failsafe" -> scenario.failsafe = new FailsafeTokens(new Tokens(rest).tokens);
                case "generation" -> scenario.generation = Optional.of(GenerationTokens.key(new Tokens(rest).tokens));
                case "peers" -> scenario.peers = new Tokens(rest);
                case "without", "announcement" -> {}
                default -> throw new IllegalArgumentException("not understood: " + line);
            }
        }
        return scenario;
    }

    Decision decide(Decider decider) {
        return decide(decider, clusterView());
    }

    /** Returns what the node would say in its member key after the decision. */
    String announcement(Decision decision) {
        Settings settings = Settings.from(new DynamicConfig(config), Duration.ofSeconds(20));
        Announcement said = Announcement.after(decision, true, nodeView(postgres(settings)), settings);
        return ", announcing %s with the tags %s"
                .formatted(
                        said.role().map(Object::toString).orElse("no role"),
                        said.tags().all());
    }

    /** Runs the decider on the given cluster view instead of the view that the scenario text describes. */
    Decision decide(Decider decider, ClusterView cluster) {
        DynamicConfig given = cluster.config().map(Versioned::value).orElse(new DynamicConfig(config));
        Settings settings = Settings.from(
                node.has("unusable-config") ? new DynamicConfig(Map.of()) : given, Duration.ofSeconds(20));
        Now now = new Now(NOW, WALL, 0);
        NodeView own = nodeView(postgres(settings));
        return decider.decide(cluster.correctedBy(cluster.evidence(), own), own, settings, now, memoryNow());
    }

    private void settings(Tokens line) {
        Map<String, Object> postgresql = new LinkedHashMap<>();
        line.tokens.forEach((name, value) -> {
            Object given = value.isEmpty() ? Boolean.TRUE : value;
            if (name.startsWith("use_") || name.startsWith("remove_") || name.equals("pre_promote")) {
                postgresql.put(name, given);
            } else if (name.equals("create_replica_methods")) {
                postgresql.put(name, List.of(value));
                postgresql.put(value, Map.of("no_leader", true));
            } else if (name.equals("standby_cluster") && value.equals("discard")) {
                config.put(name, Map.of("host", "far", StandbyCluster.DISCARD_TIMELINE, 2));
            } else if (name.equals("standby_cluster")) {
                config.put(name, value.equals("archive") ? Map.of("restore_command", "fetch") : Map.of("host", "far"));
            } else if (name.equals("slots")) {
                Map<String, Object> slots = new LinkedHashMap<>();
                tags(value.isEmpty() ? "perm:physical" : value)
                        .forEach((slot, type) -> slots.put(
                                slot,
                                switch (type.toString()) {
                                    case "logical" -> Map.of("database", "app", "plugin", "pgoutput");
                                    case "physical" -> Map.of("type", type);
                                    default -> Map.of("cluster_type", type);
                                }));
                config.put(name, slots);
                postgresql.put("parameters", Map.of("wal_level", "logical"));
            } else if (name.equals(AgentRestart.KEY)) {
                config.put(name, Map.of("director", value));
            } else if (name.equals("ignore_slots")) {
                config.put(name, List.of(tags(value)));
            } else {
                config.put(name, given);
            }
        });
        config.put("postgresql", postgresql);
    }

    private static MemberView member(String line) {
        Tokens w = new Tokens(line);
        String name = w.tokens.keySet().iterator().next();
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("conn_url", "postgres://" + name + ":5432/postgres");
        fields.put("api_url", "http://" + name + ":8008/patroni");
        fields.put("state", w.get("state").orElse("running").replace('_', ' '));
        String role = List.of("primary", "uninitialized", "promoted", "standby_leader").stream()
                .filter(w::has)
                .findFirst()
                .orElse("replica");
        fields.put("role", role);
        if (w.has("no-address")) {
            fields.remove("conn_url");
        }
        if (w.has("outside")) {
            fields.put(MemberView.OUTSIDE, "far:5432");
        }
        if (w.has("not-streaming")) {
            fields.put("not-streaming", true);
        }
        if (w.has("no-checkpoint")) {
            fields.put("checkpoint_after_promote", false);
        }
        w.get("tags").ifPresent(t -> fields.put("tags", tags(t)));
        w.number("lsn").ifPresent(l -> fields.put("xlog_location", l));
        w.number("backlog").ifPresent(bytes -> fields.putAll(Map.of("replay_lsn", 0, "receive_lsn", bytes)));
        w.get("ready").ifPresent(slot -> fields.put(MemberView.READY_SLOTS, List.of(slot)));
        w.get("poolers")
                .ifPresent(state -> fields.put(
                        MemberView.POOLERS, state.equals("drained") ? MemberView.DRAINED_FOR + "v-drain" : state));
        w.get("poolers")
                .filter(state -> !state.equals("silent"))
                .ifPresent(state -> fields.put(MemberView.SEES_DRAIN, "v-drain"));
        w.number("saved-floor")
                .map(Lsn::new)
                .ifPresent(lsn -> fields.put(
                        StatusView.FLOORS,
                        new Floors(List.of(new Floor(new Timeline(1), lsn, lsn, true)), 0).fields()));
        if (w.has("pgregent")) {
            fields.put("regent_version", "1");
            fields.put(GenerationView.FIELD, GenerationTokens.view(w).fields());
        }
        w.number("tl").ifPresent(t -> fields.put("timeline", t));
        return new MemberView(new NodeName(name), fields, Optional.of("lease-" + name), "v-" + name);
    }

    private static Map<String, Object> tags(String list) {
        Map<String, Object> tags = new LinkedHashMap<>();
        for (String tag : list.split(",")) {
            String[] pair = tag.split(":");
            tags.put(pair[0], pair.length > 1 ? pair[1] : Boolean.TRUE);
        }
        return tags;
    }

    private ClusterView clusterView() {
        ClusterView view = new ClusterView(
                true,
                NOW,
                Optional.empty(),
                initialize(),
                cluster.has("no-config")
                        ? Optional.empty()
                        : Optional.of(new Versioned<>(new DynamicConfig(config), "v-config")),
                cluster.get("leader").map(Scenario::leader),
                membersIncludingSelf(),
                status(),
                cluster.get("failover").map(this::failover),
                cluster.get("sync").map(SyncTokens::key),
                failsafe.key(),
                cluster.get("history").map(Scenario::history),
                cluster.get("drain").map(leader -> new Versioned<>(new DrainKey(leader, DRAIN_TIMEOUT), "v-drain")),
                generation,
                evidence(),
                false);
        return cluster.has("unreachable") ? view.unreachable("the store does not answer") : view;
    }

    /**
     * Returns the members of the scenario. If n1 (the node under test) is a standby that holds the leader key, it is
     * added with the role "promoted", which a real agent would publish before its promotion.
     */
    private List<MemberView> membersIncludingSelf() {
        List<MemberView> all = new ArrayList<>(members);
        boolean listed = members.stream().anyMatch(m -> m.name().value().equals("n1"));
        if (!listed && node.has("replica") && cluster.get("leader").equals(Optional.of("n1"))) {
            all.add(member("n1 promoted"));
        }
        return all;
    }

    private List<PostgresView.Replica> streamingMembers() {
        return members.stream()
                .filter(m -> !m.name().value().equals("n1") && !m.fields().containsKey("not-streaming"))
                .map(m -> m.name().value())
                .map(name -> new PostgresView.Replica(
                        "replicator", name, name, "streaming", "async", 0, Optional.of(new Lsn(100))))
                .toList();
    }

    private Optional<Versioned<StatusView>> status() {
        Map<String, Object> fields = new LinkedHashMap<>();
        cluster.number("optime").ifPresent(lsn -> fields.put("optime", lsn));
        cluster.get("published").ifPresent(slots -> {
            Map<String, Object> positions = tags(slots);
            positions.replaceAll((slot, lsn) -> Long.parseLong(lsn.toString()));
            fields.put("slots", positions);
        });
        cluster.number("reserved-tl").ifPresent(timeline -> fields.put(StatusView.TIMELINE, timeline));
        cluster.get("failover-slot").ifPresent(slot -> fields.put(StatusView.FAILOVER_SLOTS, List.of(slot)));
        cluster.get("catalog-xmin").ifPresent(slots -> fields.put(StatusView.CATALOG_XMIN, tags(slots)));
        cluster.get("standby-led").ifPresent(last -> fields.put(StatusView.STANDBY_LEADER, "after-timeline-" + last));
        // A primary keeps its floor up to date, unless the scenario is about that.
        if (!cluster.has("patroni-status")
                && (cluster.has("floor")
                        || (node.has("primary") && !fields.isEmpty() && !config.containsKey("standby_cluster")))) {
            fields.put(
                    StatusView.FLOORS,
                    StatusView.floorsField(
                            floors(cluster),
                            Optional.of(new SystemId(ID)),
                            cluster.number("optime").map(Lsn::new)));
        }
        return fields.isEmpty() ? Optional.empty() : Optional.of(new Versioned<>(new StatusView(fields), "v-status"));
    }

    /** Parses {@code floor=90/2}, a floor on timeline 2. The default is the one that a primary would have published. */
    private Floors floors(Tokens line) {
        boolean synchronous = config.containsKey("synchronous_mode");
        Lsn written = new Lsn(line.number("optime").orElse(100L));
        String[] parts = line.get("floor")
                .orElse((synchronous ? written.bytes() : 0) + "/"
                        + node.number("tl").orElse(1L))
                .split("/");
        Timeline timeline = new Timeline(parts.length > 1 ? Long.parseLong(parts[1]) : 1);
        Floor floor = new Floor(timeline, new Lsn(Long.parseLong(parts[0])), written, synchronous);
        return new Floors(
                line.has("next-floor")
                        ? List.of(floor, new Floor(new Timeline(timeline.number() + 1), Lsn.ZERO, written, true))
                        : List.of(floor),
                0);
    }

    private Evidence evidence() {
        SortedMap<String, String> known = new TreeMap<>();
        Stream.concat(memory.get("lastLeader").stream(), memory.get("knows").stream())
                .forEach(name -> known.put(name, "http://" + name + ":8008/patroni"));
        return new Evidence(
                Optional.of(new SystemId(ID)),
                memory.has("floor") ? floors(memory) : Floors.NONE,
                known,
                new TreeMap<>(),
                0);
    }

    private Optional<Versioned<String>> initialize() {
        return switch (cluster.get("init").orElse("mine")) {
            case "none" -> Optional.empty();
            case "empty" -> Optional.of(new Versioned<>("", "v-init"));
            case "other" -> Optional.of(new Versioned<>(OTHER_ID, "v-init"));
            default -> Optional.of(new Versioned<>(ID, "v-init"));
        };
    }

    private static ClusterView.LeaderView leader(String text) {
        boolean foreign = text.endsWith("/other");
        String name = text.replace("/other", "");
        return new ClusterView.LeaderView(
                new NodeName(name), Optional.of(foreign || !name.equals("n1") ? "lease-9" : LEASE), "v-leader");
    }

    private static final Instant WALL = Instant.parse("2026-11-21T03:29:42.720806Z");

    private static Instant wall(String fromNow) {
        return WALL.plus(seconds(fromNow));
    }

    /** Parses the /failover key: {@code n1/n2@+60s} is a switchover from n1 to n2, scheduled in 60 s. */
    private Versioned<FailoverRequest> failover(String text) {
        String[] parts = text.split("@", 2);
        String[] names = parts[0].split("/", 2);
        Optional<String> at = parts.length < 2
                ? Optional.empty()
                : Optional.of(
                        parts[1].startsWith("+") || parts[1].startsWith("-")
                                ? WALL.plus(seconds(parts[1])).toString()
                                : parts[1]);
        return new Versioned<>(
                new FailoverRequest(
                        Optional.of(names[0]).filter(n -> !n.isEmpty()),
                        Optional.of(names[1]).filter(n -> !n.isEmpty()),
                        at,
                        !cluster.has("no-drain"),
                        cluster.has("accept-loss")),
                "v-failover");
    }

    /** Parses the /history key: {@code 2/n3} means two timeline switches, of which the last made n3 the leader. */
    private static Versioned<List<HistoryEntry>> history(String text) {
        String[] parts = text.split("/", 2);
        long last = Long.parseLong(parts[0]);
        List<HistoryEntry> entries = new ArrayList<>();
        for (long i = 1; i <= last; i++) {
            entries.add(new HistoryEntry(
                    new Timeline(i),
                    new Lsn(i * 50),
                    "no recovery target specified",
                    Optional.empty(),
                    i == last && parts.length == 2 ? Optional.of(parts[1]) : Optional.empty()));
        }
        return new Versioned<>(entries, "v-history");
    }

    private NodeView nodeView(PostgresView pg) {
        return new NodeView(
                new NodeName("n1"),
                node.get("tags").map(t -> new Tags(tags(t))).orElse(Tags.NONE),
                node.has("no-bootstrap") ? NodeView.Bootstrap.NONE : NodeView.Bootstrap.INITDB,
                pg,
                lease(),
                guard(),
                task(),
                peerAnswers(),
                node.has("promotion-asked"),
                node.has("claim") ? Optional.of("v-init") : Optional.empty(),
                node.has("shutdown"),
                requests(),
                membership(),
                failsafe.view(),
                clients(),
                GenerationTokens.view(node));
    }

    private ClientsView clients() {
        return new ClientsView(
                DRAIN_TIMEOUT,
                node.get("poolers")
                        .map(state -> new ClientsView.Poolers(
                                Optional.of("v-drain").filter(any -> state.equals("drained")),
                                !state.equals("serving"))),
                node.has("sessions-unknown")
                        ? Optional.empty()
                        : Optional.of(node.get("session").stream()
                                .map(kind -> new ClientsView.Session(
                                        42,
                                        "app",
                                        Duration.ofSeconds(60),
                                        Optional.of(Duration.ofSeconds(9)),
                                        kind.equals("cooperating")))
                                .toList()),
                node.has("proxied"));
    }

    /**
     * Returns the system identifier of the cluster that this node last belonged to, and whether its data was copied or
     * moved. A real agent reads these facts from its state directory.
     */
    private Membership membership() {
        boolean moved = node.has("moved");
        Optional<SystemId> here = node.has("never-member") || moved
                ? Optional.empty()
                : Optional.of(new SystemId(node.has("upgraded") ? OTHER_ID : ID));
        return new Membership(
                here, moved ? Optional.of(new SystemId(ID)) : Optional.empty(), node.has("copied"), recovery());
    }

    private RecoveryView recovery() {
        RecoveryNotice notice = new RecoveryNotice(new NodeName("n3"), 3, Instant.EPOCH, "proof");
        SystemId system = new SystemId(node.has("upgraded") ? OTHER_ID : ID);
        return new RecoveryView(
                !node.has("recovery-unchecked"),
                node.has("removed") ? Optional.of(notice) : Optional.empty(),
                node.number("archived-tl").stream()
                        .map(used -> new QuorumRecovery(notice, new TreeMap<>(), system, new Timeline(used)))
                        .toList(),
                node.get("returned")
                        .map(name -> Map.of(new NodeName(name), RecoveryView.Returned.CANNOT_STOP))
                        .orElse(Map.of()));
    }

    /**
     * Parses the operator's request from a token such as {@code request=restart/role:replica}. The request kinds are
     * {@code restart}, {@code schedule-restart} (a restart scheduled in an hour), {@code cancel-restart} (cancels the
     * scheduled restart) and {@code reinit} (also as {@code reinit/force} or {@code reinit/from_leader}).
     */
    private List<NodeRequest.Submitted> requests() {
        return node.get("request").stream()
                .map(text -> {
                    String[] parts = text.split("/", 2);
                    String rest = parts.length > 1 ? parts[1] : "";
                    RestartRequest request = new RestartRequest(rest.isEmpty() ? Map.of() : tags(rest));
                    NodeRequest nodeRequest =
                            switch (parts[0]) {
                                case "restart" -> new NodeRequest.Restart(request);
                                case "schedule-restart" ->
                                    new NodeRequest.PlanRestart(
                                            WALL.plusSeconds(3600).toString(), request);
                                case "cancel-restart" -> new NodeRequest.CancelRestart();
                                case "reinit" ->
                                    new NodeRequest.Reinitialize(rest.equals("force"), rest.equals("from_leader"));
                                default -> throw new IllegalArgumentException("not understood: " + text);
                            };
                    return new NodeRequest.Submitted(7, nodeRequest);
                })
                .toList();
    }

    private PostgresView postgres(Settings settings) {
        NodeView unconfigured = nodeView(postgres(Optional.empty()));
        return postgres(
                Optional.of(settings.postgresIn(clusterView(), unconfigured).fingerprint())
                        .filter(any -> !node.has("unconfigured")));
    }

    private PostgresView postgres(Optional<String> configuration) {
        PostgresView.DataDir dir = PostgresView.DataDir.PRESENT;
        for (PostgresView.DataDir d : PostgresView.DataDir.values()) {
            dir = node.has(d.name().toLowerCase(java.util.Locale.ROOT)) ? d : dir;
        }
        boolean primary = node.has("primary");
        boolean replica = node.has("replica");
        PostgresView.Process process = primary || replica || node.has("running")
                ? PostgresView.Process.RUNNING
                : node.has("starting") ? PostgresView.Process.STARTING : PostgresView.Process.STOPPED;
        Optional<Timeline> timeline = node.number("tl").map(Timeline::new);
        Lsn lsn = new Lsn(node.number("lsn").orElse(100L));
        PostgresView.Wal wal = primary
                ? PostgresView.Wal.ofPrimary(lsn, timeline.orElse(new Timeline(1)))
                : replica
                        ? new PostgresView.Wal(
                                Optional.empty(),
                                Optional.of(lsn),
                                Optional.of(lsn),
                                node.has("no-timeline")
                                        ? Optional.empty()
                                        : timeline.or(() -> Optional.of(new Timeline(1))),
                                Optional.empty(),
                                node.has("low-parameters") || node.has("replay-paused"),
                                Optional.empty(),
                                node.has("low-parameters")
                                        ? Optional.of("max_connections = 200, here 100")
                                        : Optional.empty(),
                                node.number("newest-tl").map(Timeline::new),
                                PostgresView.Disk.UNKNOWN)
                        : PostgresView.Wal.UNKNOWN;
        wal = wal.with(new PostgresView.Disk(
                node.number("wal-end").map(end -> new WalEnd(timeline.orElse(new Timeline(1)), new Lsn(end))),
                false,
                node.has("writers-wait")));
        boolean data = dir == PostgresView.DataDir.PRESENT;
        return new PostgresView(
                dir,
                process,
                node.has("rejects")
                        ? PostgresView.Probe.REJECTED
                        : node.has("shutting-down")
                                ? PostgresView.Probe.SHUTTING_DOWN
                                : primary || replica ? PostgresView.Probe.ANSWERED : PostgresView.Probe.NO_ANSWER,
                primary
                        ? Optional.of(org.pgregent.core.model.Role.PRIMARY)
                        : replica ? Optional.of(org.pgregent.core.model.Role.REPLICA) : Optional.empty(),
                node.has("signal") || replica,
                Optional.empty(),
                wal,
                data && !node.has("unread") ? Optional.of(control(timeline)) : Optional.empty(),
                node.get("upstream").map(u -> new Upstream(new NodeName(u), u, 5432, "postgres")),
                node.has("streaming") ? Optional.of("streaming") : Optional.empty(),
                primary || clusterView().isLeader(new NodeName("n1")) ? streamingMembers() : List.of(),
                slots(),
                node.get("fork").stream()
                        .map(at -> new PostgresView.HistoryLine(new Timeline(1), new Lsn(Long.parseLong(at)), ""))
                        .toList(),
                node.has("pending")
                        ? Map.of("max_connections", new PostgresView.PendingRestart("100", "200"))
                        : Map.of(),
                configuration,
                node.get("started").map(Scenario::wall),
                OptionalInt.of(150018),
                SyncTokens.state(node, primary ? streamingMembers() : List.of()),
                Optional.empty());
    }

    private List<PostgresView.Slot> slots() {
        List<PostgresView.Slot> slots = new ArrayList<>();
        for (String text : node.get("slots").orElse("").split(",")) {
            if (!text.isEmpty()) {
                String[] parts = text.split(":");
                String kind = parts.length > 1 ? parts[1] : "physical";
                boolean idle = node.has("idle-slots") || node.has("feedback");
                Optional<PostgresView.Logical> logical = kind.equals("physical")
                        ? Optional.empty()
                        : Optional.of(new PostgresView.Logical(
                                "app", "pgoutput", !kind.equals("logical"), kind.equals("synced")));
                slots.add(new PostgresView.Slot(
                        parts[0],
                        logical,
                        !idle,
                        Optional.of(new Lsn(90)),
                        node.has("feedback"),
                        node.has("lost-slots"),
                        false,
                        logical.map(any -> new Lsn(90)),
                        logical.map(any -> 700L)));
            }
        }
        return slots;
    }

    private PostgresView.Control control(Optional<Timeline> timeline) {
        String state = node.get("control")
                .orElse(node.has("replica") ? "in archive recovery" : "in production")
                .replace('_', ' ');
        Timeline checkpointed =
                node.number("control-tl").map(Timeline::new).or(() -> timeline).orElse(new Timeline(1));
        boolean standby = state.contains("recovery");
        return new PostgresView.Control(
                new SystemId(ID),
                state,
                new Lsn(80),
                checkpointed,
                standby ? Optional.of(new Lsn(90)) : Optional.empty(),
                node.number("min-tl")
                        .map(Timeline::new)
                        .or(() -> standby ? Optional.of(checkpointed) : Optional.empty()),
                node.has("rewindable"));
    }

    private LeaseView lease() {
        String given = node.get("lease").orElse("15s");
        if (given.equals("none") || given.equals("lost")) {
            return new LeaseView(
                    Optional.empty(), Optional.empty(), Optional.empty(), given.equals("lost"), Optional.empty());
        }
        SafeTimes times = SafeTimes.of(Duration.ofSeconds(29));
        long stopAt = NOW + seconds(given).toNanos();
        long renewed = stopAt + times.stopMargin().toNanos() - times.safeTtl().toNanos();
        return new LeaseView(
                Optional.of(LEASE),
                Optional.of(times),
                Optional.of(renewed),
                false,
                Optional.empty(),
                node.has("old-ttl"));
    }

    private GuardView guard() {
        return switch (node.get("guard").orElse("armed")) {
            case "absent" -> GuardView.ABSENT;
            case "nowatchdog" -> new GuardView(true, Optional.empty(), Duration.ZERO, true);
            case "idle" -> new GuardView(true, Optional.empty());

            case "late" ->
                new GuardView(true, Optional.of(NOW + Duration.ofSeconds(2).toNanos()));
            default ->
                new GuardView(
                        true,
                        Optional.of(
                                lease().writeRight().exists()
                                        ? lease().writeRight().untilNanos()
                                        : NOW + Duration.ofSeconds(10).toNanos()));
        };
    }

    private Optional<TaskView> task() {
        return node.get("task").map(text -> {
            String[] parts = text.split("/");
            TaskView.Phase phase = parts.length > 1 ? TaskView.Phase.valueOf(parts[1]) : TaskView.Phase.RUNNING;
            return new TaskView(
                    1,
                    TaskKind.valueOf(parts[0]),
                    phase,
                    NOW - node.time("since").orElse(Duration.ZERO).toNanos(),
                    phase == TaskView.Phase.RUNNING ? Optional.empty() : Optional.of(NOW),
                    phase == TaskView.Phase.FAILED ? Optional.of("it broke") : Optional.empty(),
                    parts.length > 2 ? Optional.of(TaskView.Divergence.valueOf(parts[2])) : Optional.empty());
        });
    }

    private PeerAnswers peerAnswers() {
        List<PeerAnswers.PeerAnswer> answers = new ArrayList<>();
        peers.tokens.forEach((name, text) -> {
            if (text.equals("unreachable")) {
                answers.add(PeerAnswers.PeerAnswer.unreachable(new NodeName(name)));
            } else if (text.equals("down")) {
                answers.add(PeerAnswers.PeerAnswer.down(new NodeName(name)));
            } else if (name.startsWith("n") && !text.isEmpty()) {
                String[] parts = text.split("/");
                answers.add(new PeerAnswers.PeerAnswer(
                        new NodeName(name),
                        true,
                        text.equals("primary"),
                        text.equals("primary") ? Optional.empty() : Optional.of(new Lsn(Long.parseLong(parts[0]))),
                        parts.length > 1 ? Optional.of(new Timeline(Long.parseLong(parts[1]))) : Optional.empty(),
                        parts.length > 2 ? new Tags(tags(parts[2])) : Tags.NONE,
                        false,
                        false,
                        text.endsWith("/abstains")));
            }
        });
        return new PeerAnswers(peers.time("asked").map(d -> NOW - d.toNanos()), peers.has("pending"), answers);
    }

    private Memory memoryNow() {
        long started = ago("started").orElse(NOW - Duration.ofMinutes(5).toNanos());
        return new Memory(
                started,
                memory.get("exiting"),
                dcsMemory(started),
                leaderMemory(),
                new FencingMemory(
                        memory.has("mustStop"), memory.has("outageStopped"), ago("guardTried"), failsafe.memory()),
                new RaceMemory(
                        memory.time("backoff").map(d -> NOW + d.toNanos()),
                        memory.has("acquiredOnRequest") ? Optional.of("v-failover") : Optional.empty(),
                        memory.number("received")
                                .map(lsn -> new RaceMemory.Received(
                                        new Lsn(lsn), ago("receivedFor").orElse(NOW))),
                        Optional.empty(),
                        !memory.has("notElected"),
                        memory.get("silent")
                                .map(name -> Map.of(new NodeName(name), new RaceMemory.Asked(NOW, true)))
                                .orElse(Map.of())),
                promotionMemory(),
                handoverMemory(),
                new DrainMemory(
                        ago("draining"),
                        memory.has("cooperated"),
                        ago("drainSeen")
                                .map(at -> new DrainMemory.Seen(
                                        "v-drain", at, Duration.ZERO, memory.has("stopSeen"), true))),
                new RecoveryMemory(Optional.empty(), verdict(), memory.has("hadSignal")),
                restartMemory(),
                SyncTokens.leader(memory, node),
                SyncTokens.standby(memory),
                SlotMemory.NONE,
                new GenerationMemory(Optional.of("v-generation"), ago("stage").orElse(NOW)),
                new TaskMemory(failures(), 0));
    }

    private Optional<Long> ago(String token) {
        return memory.time(token).map(time -> NOW - time.toNanos());
    }

    private DcsMemory dcsMemory(long started) {
        return new DcsMemory(
                memory.has("back") ? NOW : ago("unseen").orElse(started),
                memory.has("dcsUnreachable") && !memory.has("back"),
                ago("back"),
                memory.has("known") ? Optional.of(new SystemId(ID)) : Optional.empty(),
                initialize().filter(key -> !key.value().isEmpty()).map(Versioned::version),
                ago("leaderless"),
                memory.get("lastLeader").map(NodeName::new),
                false,
                ago("idleClaim").map(since -> new DcsMemory.IdleClaim("v-init", since)),
                memory.get("withData").map(NodeName::new),
                memory.get("seenTimeline").map(Long::parseLong).orElse(1L));
    }

    private LeaderMemory leaderMemory() {
        return new LeaderMemory(
                memory.has("led") ? Optional.of(LEASE) : Optional.empty(),
                memory.has("led"),
                Optional.of(ago("kept").orElse(NOW - Duration.ofSeconds(1).toNanos())),
                memory.has("justRenewed"),
                ago("broken"),
                new Lsn(memory.number("standbysAt").orElse(Long.MAX_VALUE)),
                memory.number("stuckAt").map(Lsn::new),
                false,
                new TreeMap<>());
    }

    private PromotionMemory promotionMemory() {
        return new PromotionMemory(
                memory.number("decided")
                        .map(lsn -> new PromotionMemory.Check(
                                Optional.of(new WalEnd(new Timeline(1), new Lsn(lsn))), memory.has("retried"))),
                memory.number("next").map(Timeline::new),
                memory.has("allowed"),
                false);
    }

    private HandoverMemory handoverMemory() {
        Optional<HandoverMemory.SeenRequest> request = memory.get("asked")
                .map(text -> text.split("/"))
                .map(parts -> new HandoverMemory.SeenRequest(
                        "v-failover",
                        NOW - seconds(parts[0]).toNanos(),
                        parts.length > 1 ? Optional.of(new NodeName(parts[1])) : Optional.empty(),
                        parts.length == 1
                                && memory.time("leaderless")
                                        .filter(time -> time.compareTo(seconds(parts[0])) > 0)
                                        .isPresent()));
        Optional<PlannedStop> progress = memory.get("handover")
                .map(text -> text.split("/"))
                .map(parts -> new PlannedStop(
                        memory.has("replacing") ? Purpose.NEW_GENERATION : Purpose.SWITCHOVER,
                        Phase.valueOf(parts[0]),
                        "v-failover",
                        NOW - seconds(parts.length > 2 ? parts[2] : "1s").toNanos(),
                        parts.length > 1 ? Optional.of(new Lsn(Long.parseLong(parts[1]))) : Optional.empty()));
        return new HandoverMemory(request, progress, ago("handedOver"));
    }

    private Optional<RecoveryMemory.DivergenceResult> verdict() {
        return memory.get("verdict")
                .map(text -> text.split("/"))
                .map(parts -> new RecoveryMemory.DivergenceResult(
                        new RecoveryMemory.ComparedLeader(
                                new NodeName(parts[0]),
                                Optional.of(parts[1])
                                        .filter(known -> !known.isEmpty())
                                        .map(known -> new Timeline(Long.parseLong(known)))),
                        TaskView.Divergence.valueOf(parts[2]),
                        ago("judged").orElse(NOW),
                        memory.has("restarted"),
                        memory.get("commits").map("kept"::equals)));
    }

    private RestartMemory restartMemory() {
        Optional<RestartMemory.Restarting> underWay = memory.get("restarting")
                .map(text -> text.split("/", 2))
                .map(parts -> new RestartMemory.Restarting(
                        Optional.of(parts.length > 1 ? parts[1] : "7")
                                .filter(id -> !id.equals("none"))
                                .map(Long::valueOf),
                        new RestartRequest(memory.has("no-drain") ? Map.of("drain", false) : Map.of()),
                        parts[0].equals("STOP")));
        Optional<RestartPlan> planned = memory.get("scheduled")
                .map(text -> text.split("/", 2))
                .map(parts -> new RestartPlan(
                        wall(parts[0]).toString(),
                        new RestartRequest(parts.length > 1 ? tags(parts[1]) : Map.of()),
                        node.get("started").or(() -> memory.get("server")).map(Scenario::wall)));
        return new RestartMemory(underWay, planned);
    }

    private SortedMap<TaskKind, TaskMemory.Failure> failures() {
        TreeMap<TaskKind, TaskMemory.Failure> failures = new TreeMap<>();
        for (String kind : memory.get("failed").orElse("").split(",")) {
            if (!kind.isEmpty()) {
                String[] parts = kind.split("\\*");
                int times = parts.length > 1 ? Integer.parseInt(parts[1]) : 1;
                failures.put(
                        TaskKind.valueOf(parts[0]),
                        new TaskMemory.Failure(times, memory.has("backingOff") ? NOW + 1 : NOW, "it broke"));
            }
        }
        return failures;
    }
}

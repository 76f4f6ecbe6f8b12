package org.pgregent.rest;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Generation;
import org.pgregent.core.model.GenerationKey;
import org.pgregent.core.model.GenerationKey.Stage;
import org.pgregent.core.model.GenerationKeyFormat;
import org.pgregent.core.model.GenerationRequest;
import org.pgregent.core.model.GenerationRequest.Kind;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.Settings;
import org.pgregent.core.port.Clock;
import org.pgregent.core.port.PostgresException;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Version;
import org.pgregent.operations.generation.PgGenerations;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Writes an operator's request for a new generation to the DCS, and reports its progress. The agents carry it out. Thread-safe. */
public record GenerationApi(
        NodeName me, Dcs dcs, ClusterLayout layout, StatusBoard board, Clock clock, PgGenerations node) {
    public static final String PATH = "/regent/generation";

    private static final Logger LOG = LoggerFactory.getLogger(GenerationApi.class);
    private static final Duration PAUSE = Duration.ofSeconds(90);

    /** Carries out the request of an authenticated caller. Blocks. */
    public Map<String, Object> handle(Map<String, ?> request)
            throws PostgresException, IOException, InterruptedException {
        try {
            return switch (String.valueOf(request.get("action"))) {
                case "status" -> status(read());
                case "restore" -> restore(read(), request);
                case "upgrade" -> upgrade(read(), request);
                case "check-back" -> Map.of("key", GenerationKeyFormat.write(checkedWayBack(read(), request)));
                case "back" -> back(read(), request);
                case "finish" -> finish(read(), request);
                case "cancel" -> cancel(read());
                case "discard-former" -> discardFormer(read(), request);
                default -> node.handle(request);
            };
        } catch (DcsException e) {
            throw new PostgresException("the DCS did not answer: " + e.getMessage(), e);
        }
    }

    private ClusterView read() throws DcsException {
        return layout.parse(dcs.readAll(layout.base(), board.retryTimeout()), clock.monotonicNanos());
    }

    private static Map<String, Object> status(ClusterView cluster) {
        Map<String, Object> members = new TreeMap<>();
        cluster.members().forEach(member -> member.generation()
                .ifPresent(view -> members.put(member.name().value(), view.fields())));
        return Map.of(
                "key",
                GenerationKeyFormat.write(cluster.change()),
                "members",
                members,
                "position",
                cluster.optime().orElse(Lsn.ZERO).bytes());
    }

    /**
     * Makes this node's restored copy the new generation. One timeline number stays unused, because PostgreSQL looks for
     * the latest timeline only up to a missing one. A recovery from an earlier backup thus stays in its own generation.
     */
    private Map<String, Object> restore(ClusterView cluster, Map<String, ?> request)
            throws PostgresException, DcsException {
        long highest = Math.max(
                number(request, "highest_timeline"),
                board.last().orElseThrow().decision().memory().dcs().highestTimeline());
        return write(cluster, requesting(new GenerationRequest.ToCopy(highest + 2), nextId(cluster), cluster, request));
    }

    private Map<String, Object> upgrade(ClusterView cluster, Map<String, ?> request)
            throws PostgresException, DcsException {
        String name = Objects.toString(request.get("hold"), "");
        Optional<GenerationRequest.StandbyToHold> hold = name.isEmpty()
                ? Optional.empty()
                : Optional.of(new GenerationRequest.StandbyToHold(
                        new NodeName(name),
                        number(request, "hold_mb") << 20,
                        Duration.ofSeconds(number(request, "hold_seconds")),
                        request.get("wal_rate") instanceof Number rate ? rate.longValue() : 0));
        List<?> slots = request.get("lost_slots") instanceof List<?> list ? list : List.of();
        GenerationKey key = requesting(
                new GenerationRequest.ToVersion(
                        (int) number(request, "version"),
                        hold,
                        slots.stream().map(String::valueOf).toList(),
                        Boolean.TRUE.equals(request.get("trust_schema"))),
                nextId(cluster),
                cluster,
                request);
        require(key.coordinator().equals(Optional.of(me)), me + " is no longer the primary: repeat this command");
        Settings settings = board.last().orElseThrow().settings();
        List<NodeName> synchronous = cluster.members().stream()
                .filter(other -> !other.name().equals(me)
                        && !other.tags().noSync()
                        && !other.tags().noStream())
                .map(MemberView::name)
                .filter(other -> key.request().members().contains(other))
                .toList();
        require(
                !settings.sync().strict() || !synchronous.isEmpty(),
                "with synchronous_mode_strict, commits would wait until a standby is cloned: see 'regentctl health'");
        if (hold.isPresent()) {
            NodeName held = hold.get().name();
            require(
                    !held.equals(me)
                            && key.request().members().contains(held)
                            && cluster.member(held)
                                    .filter(member -> !member.tags().noFailover())
                                    .isPresent(),
                    held + " is not a standby that may be promoted: name another with --hold");
            require(
                    settings.sync().isOn()
                            || board.last()
                                    .orElseThrow()
                                    .node()
                                    .postgres()
                                    .sync()
                                    .names()
                                    .isEmpty(),
                    "your own synchronous_standby_names may need the held standby: add --no-hold");
            require(
                    settings.useSlots(),
                    "without postgresql.use_slots, nothing retains the WAL for a held standby: add --no-hold");
            require(
                    !settings.sync().strict() || !synchronous.equals(List.of(held)),
                    "with synchronous_mode_strict, commits would wait for the held standby: add --no-hold");
        }
        return write(cluster, key);
    }

    private Map<String, Object> back(ClusterView cluster, Map<String, ?> request)
            throws PostgresException, DcsException, IOException, InterruptedException {
        return write(cluster, checkedWayBack(cluster, request));
    }

    /** Returns the request to go back. After its point of no return only this node can lead, so it is tried first. */
    private GenerationKey checkedWayBack(ClusterView cluster, Map<String, ?> request)
            throws PostgresException, IOException, InterruptedException {
        requireConfirmedGeneration(cluster, request);
        require(cluster.change().isHeld(me), me + " no longer has the former version");
        require(
                !board.last().orElseThrow().settings().sync().strict(),
                "commits would wait until a standby is cloned: first run 'regentctl edit-config -s synchronous_mode_strict=false'");
        Generation own = node.describeOwnData(nextId(cluster));
        GenerationKey key = requesting(new GenerationRequest.ToHeldData(own), own.id(), cluster, request);
        require(
                key.generation().filter(now -> now.version() > own.version()).isPresent(),
                me + " no longer has the former version");
        Cycle last = board.last().orElseThrow();
        require(!last.node().tags().noFailover(), me + " has the tag nofailover: remove it");
        require(last.node().guard().allowsLeading(), me + " has no working guard or watchdog: see its log");
        List<String> obstacles = node.obstaclesToTheWayBack(last.settings().postgres());
        require(
                obstacles.isEmpty(),
                "PostgreSQL %s would not work: %s. Correct that, and repeat this command. Nothing was changed"
                        .formatted(own.version(), String.join("; ", obstacles)));
        return key;
    }

    /** The generation may have changed during the prompt. An older regentctl omits this field. */
    private static void requireConfirmedGeneration(ClusterView cluster, Map<String, ?> request)
            throws PostgresException {
        Object confirmed = request.get("generation");
        require(
                confirmed == null
                        || confirmed.equals(cluster.change()
                                .generation()
                                .map(String::valueOf)
                                .orElse("")),
                "the cluster has been upgraded or restored meanwhile: repeat this command");
    }

    /** Returns the members that get the new data, and throws unless they are those that the operator has confirmed. */
    private List<NodeName> confirmedMembers(ClusterView cluster, Map<String, ?> request) throws PostgresException {
        List<?> cloned = request.get("cloned") instanceof List<?> names ? names : List.of();
        List<NodeName> members = cluster.members().stream()
                .map(MemberView::name)
                .filter(name -> !cloned.contains(name.value()))
                .toList();
        require(members.contains(me), me + " is not a member now: repeat this command");
        if (request.get("members") instanceof List<?> confirmed) {
            boolean same = confirmed.size() == members.size()
                    && members.stream().allMatch(name -> confirmed.contains(name.value()));
            require(same, "the members are now " + members + " instead of " + confirmed + ": repeat this command");
        }
        return members;
    }

    private Map<String, Object> finish(ClusterView cluster, Map<String, ?> request)
            throws PostgresException, DcsException {
        requireConfirmedGeneration(cluster, request);
        // A standby that joins without a primary may be elected without the commits since the upgrade. Until the keys
        // are reset, there are none.
        require(
                cluster.change().stage() == Stage.COMMITTED
                        || !cluster.change().isUnderWay() && primaryOf(cluster).isPresent(),
                "the held standby stays the way back until the new version has a primary: see 'regentctl health'");
        return write(cluster, cluster.change().withoutHeldStandby());
    }

    private long nextId(ClusterView cluster) {
        return cluster.change().nextId(clock.wall());
    }

    private GenerationKey requesting(
            GenerationRequest.Target target, long id, ClusterView cluster, Map<String, ?> request)
            throws PostgresException {
        Kind kind = target.kind();
        require(cluster.change().stage() != Stage.UNKNOWN, "this agent cannot read the key /regent_generation");
        GenerationKey key = cluster.change();
        // A generation that never gets a primary must not bar the way out.
        require(
                !key.isUndecided() && (!key.isUnderWay() || kind != Kind.UPGRADE && key.stage() != Stage.COMMITTED),
                "the " + key.kind().description() + " is still running");
        require(
                kind == Kind.BACK || key.held().isEmpty(),
                "the last upgrade is not finished: run 'regentctl upgrade --finish' or '--back'");
        require(!cluster.isStandbyCluster(), "a standby cluster has the data of its source: do this there");
        require(!board.last().orElseThrow().settings().paused(), "the cluster is paused: run 'regentctl resume'");
        for (MemberView member : cluster.members()) {
            require(member.runsPgregent(), member.name() + " runs Patroni: replace that agent first");
        }
        return key.requesting(
                new GenerationRequest(
                        id,
                        Optional.empty(),
                        Optional.of(me),
                        kind == Kind.BACK ? List.of(me) : confirmedMembers(cluster, request),
                        kind == Kind.UPGRADE ? Duration.ofSeconds(number(request, "pause_seconds")) : PAUSE,
                        !Boolean.FALSE.equals(request.get("drain")),
                        target),
                primaryOf(cluster).map(MemberView::name));
    }

    private Map<String, Object> cancel(ClusterView cluster) throws PostgresException, DcsException {
        require(cluster.change().isUndecided(), "no restore or upgrade is running, or it can no longer be canceled");
        return write(cluster, cluster.change().aborted("an operator has canceled it"));
    }

    private Map<String, Object> discardFormer(ClusterView cluster, Map<String, ?> request)
            throws PostgresException, IOException, InterruptedException {
        require(
                !cluster.change().isUnderWay() && primaryOf(cluster).isPresent(),
                "the former data is kept until the new data has a primary: see 'regentctl health'");
        return node.handle(request);
    }

    private Map<String, Object> write(ClusterView cluster, GenerationKey next) throws PostgresException, DcsException {
        LOG.info("A REST request sets the key /regent_generation to {}", next);
        Expect seen = cluster.generationKey()
                .<Expect>map(key -> Expect.at(new Version(key.version())))
                .orElse(Expect.absent());
        require(
                dcs.put(
                                layout.generation(),
                                layout.renderObject(GenerationKeyFormat.write(next)),
                                seen,
                                Optional.empty(),
                                board.retryTimeout())
                        .written(),
                "the cluster has changed meanwhile: repeat this command");
        return Map.of("key", GenerationKeyFormat.write(next));
    }

    private static Optional<MemberView> primaryOf(ClusterView cluster) {
        return cluster.leaderMember().filter(leader -> leader.isRunning() && leader.reportsPrimary());
    }

    private static long number(Map<String, ?> request, String name) throws PostgresException {
        String text = String.valueOf(request.get(name));
        require(text.matches("\\d{1,8}"), "the field '" + name + "' is missing or invalid");
        return Long.parseLong(text);
    }

    private static void require(boolean condition, String otherwise) throws PostgresException {
        if (!condition) {
            throw new PostgresException(otherwise);
        }
    }
}

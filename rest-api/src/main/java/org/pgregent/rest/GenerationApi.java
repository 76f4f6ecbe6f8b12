package org.pgregent.rest;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Generation;
import org.pgregent.core.model.GenerationKey;
import org.pgregent.core.model.GenerationKey.Field;
import org.pgregent.core.model.GenerationKey.Kind;
import org.pgregent.core.model.GenerationKey.Stage;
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
import org.pgregent.pg.generation.PgGenerations;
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
                case "back" -> back(read(), request);
                case "finish" -> finish(read());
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
                cluster.change().fields(),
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
        return write(cluster, requesting(Kind.RESTORE, cluster, request).with(Field.TIMELINE, highest + 2));
    }

    private Map<String, Object> upgrade(ClusterView cluster, Map<String, ?> request)
            throws PostgresException, DcsException {
        GenerationKey key =
                requesting(Kind.UPGRADE, cluster, request).with(Field.HOLD, Objects.toString(request.get("hold"), ""));
        require(key.names(Field.COORDINATOR, me), me + " is no longer the primary: repeat this command");
        Settings settings = board.last().orElseThrow().settings();
        for (NodeName held : key.nodes(Field.HOLD)) {
            require(
                    !held.equals(me)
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
                    !settings.sync().strict()
                            || cluster.members().stream()
                                    .anyMatch(other -> !Set.of(me, held).contains(other.name())
                                            && !other.tags().noSync()),
                    "with synchronous_mode_strict, commits would wait for the held standby: add --no-hold");
        }
        return write(
                cluster,
                key.with(Field.VERSION, number(request, "version"))
                        .with(Field.PAUSE_SECONDS, number(request, "pause_seconds"))
                        .with(Field.TRUST_SCHEMA, Boolean.TRUE.equals(request.get("trust_schema")) ? "true" : "")
                        .with(Field.HOLD_BYTES, number(request, "hold_mb") << 20)
                        .with(Field.HOLD_SECONDS, number(request, "hold_seconds"))
                        .with(
                                Field.LOST_SLOTS,
                                request.get("lost_slots") instanceof List<?> slots ? slots : List.of()));
    }

    private Map<String, Object> back(ClusterView cluster, Map<String, ?> request)
            throws PostgresException, DcsException, InterruptedException {
        require(cluster.change().names(Field.HELD, me), me + " no longer has the former version");
        require(
                !board.last().orElseThrow().settings().sync().strict(),
                "commits would wait until a standby is cloned: first run 'regentctl edit-config -s synchronous_mode_strict=false'");
        GenerationKey key = requesting(Kind.BACK, cluster, request).with(Field.MEMBERS, me);
        Generation own = node.describeOwnData(key.change());
        require(
                key.generation().filter(now -> now.version() > own.version()).isPresent(),
                me + " no longer has the former version");
        return write(cluster, key.with(Field.RETURN_TO, own));
    }

    private Map<String, Object> finish(ClusterView cluster) throws PostgresException, DcsException {
        // A standby that joins without a primary may be elected without the commits since the upgrade. Until the keys
        // are reset, there are none.
        require(
                cluster.change().stage() == Stage.COMMITTED
                        || !cluster.change().isUnderWay() && primaryOf(cluster).isPresent(),
                "the held standby stays the way back until the new version has a primary: see 'regentctl health'");
        return write(cluster, cluster.change().with(Field.HELD, ""));
    }

    private GenerationKey requesting(Kind kind, ClusterView cluster, Map<String, ?> request) throws PostgresException {
        GenerationKey key = cluster.change();
        // A generation that never gets a primary must not bar the way out.
        require(
                !key.isUndecided() && (!key.isUnderWay() || kind != Kind.UPGRADE && key.stage() != Stage.COMMITTED),
                "the " + key.kind().description() + " is still running");
        require(
                kind == Kind.BACK || key.nodes(Field.HELD).isEmpty(),
                "the last upgrade is not finished: run 'regentctl upgrade --finish' or '--back'");
        require(!cluster.isStandbyCluster(), "a standby cluster has the data of its source: do this there");
        require(!board.last().orElseThrow().settings().paused(), "the cluster is paused: run 'regentctl resume'");
        for (MemberView member : cluster.members()) {
            require(member.runsPgregent(), member.name() + " runs Patroni: replace that agent first");
        }
        return key.requesting(kind, clock.wall())
                .with(Field.SOURCE, me)
                .with(
                        Field.MEMBERS,
                        cluster.members().stream().map(MemberView::name).toList())
                .with(
                        Field.COORDINATOR,
                        primaryOf(cluster).map(MemberView::name).stream().toList())
                .with(Field.PAUSE_SECONDS, PAUSE.toSeconds())
                .with(Field.NO_DRAIN, Boolean.FALSE.equals(request.get("drain")) ? "true" : "");
    }

    private Map<String, Object> cancel(ClusterView cluster) throws PostgresException, DcsException {
        require(
                cluster.change().isUndecided(),
                "no restore or upgrade is before its commit, so there is nothing to cancel");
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
                                layout.renderObject(next.fields()),
                                seen,
                                Optional.empty(),
                                board.retryTimeout())
                        .written(),
                "the cluster has changed meanwhile: repeat this command");
        return Map.of("key", next.fields());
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

package org.pgregent.operations.dispatch;

import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.OutcomeUnknownException;
import org.pgregent.admin.model.Problem.Reason;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.model.AgentRestart;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.DynamicPatch;
import org.pgregent.core.model.GenerationKey;
import org.pgregent.core.model.GenerationKeyFormat;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.port.Clock;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Version;
import org.pgregent.dcs.spi.WriteResult;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Lets operations read the cluster's state and write to the DCS. Each write fails if its key has changed since it was
 * read. Thread-safe; the methods that use the DCS block for up to retry_timeout.
 */
public record ClusterAccess(LocalNode local, StatusBoard board, Dcs dcs, Clock clock, Runnable waker, Audit audit) {
    private static final Logger LOG = LoggerFactory.getLogger(ClusterAccess.class);

    public NodeName me() {
        return local.name();
    }

    public Cycle lastCycle() throws RefusedException {
        return board.last().orElseThrow(() -> new RefusedException(Reason.UNAVAILABLE, "the agent has just started"));
    }

    /** Reads the DCS. */
    public ClusterView read() throws RefusedException {
        try {
            return layout().parse(dcs.readAll(layout().base(), board.retryTimeout()), clock.monotonicNanos());
        } catch (DcsException e) {
            throw new RefusedException(Reason.UNAVAILABLE, "the DCS did not answer: " + e.getMessage());
        }
    }

    /** Returns what the HA loop has seen last. */
    public ClusterView lastKnown() {
        return board.cluster().orElse(ClusterView.UNKNOWN);
    }

    /**
     * Reads the cluster's state from the DCS, or returns the last known state if the DCS is unreachable. Taking a
     * backup and restoring a copy must also work during a DCS outage.
     */
    public ClusterView bestKnown() {
        ClusterView known = lastKnown();
        try {
            return known.reachable() ? read() : known;
        } catch (RefusedException e) {
            return known.unreachable(String.valueOf(e.getMessage()));
        }
    }

    /** Returns this member, even if the DCS does not list it. */
    public MemberView self() {
        return new MemberView(me(), Map.of(), Optional.empty(), "");
    }

    public MemberView leader() throws RefusedException {
        return bestKnown()
                .leaderMember()
                .orElseThrow(() -> new RefusedException("the cluster has no leader: see 'regentctl health'"));
    }

    public MemberView memberOrLeader(Optional<String> name) throws RefusedException {
        return name.isPresent() ? member(name.get()) : leader();
    }

    public MemberView member(String name) throws RefusedException {
        if (name.equals(me().value())) {
            return self();
        }
        Predicate<MemberView> named = member -> member.name().value().equals(name);
        List<MemberView> known = lastKnown().members();
        List<MemberView> members =
                known.stream().anyMatch(named) ? known : bestKnown().members();
        return members.stream()
                .filter(named)
                .findFirst()
                .orElseThrow(() ->
                        new RefusedException(Reason.NOT_FOUND, name + " is not among the members: " + names(members)));
    }

    public static String names(List<MemberView> members) {
        return members.stream().map(member -> member.name().value()).collect(Collectors.joining(", "));
    }

    public static List<MemberView> leaderFirst(ClusterView cluster) {
        return cluster.members().stream()
                .sorted(Comparator.comparing((MemberView member) -> !cluster.isLeader(member.name()))
                        .thenComparing(MemberView::name))
                .toList();
    }

    public static DynamicConfig configOf(ClusterView cluster) throws RefusedException {
        return cluster.config()
                .map(Versioned::value)
                .filter(config -> !config.document().isEmpty())
                .orElseThrow(() -> new RefusedException("the cluster has no configuration yet"));
    }

    /** Returns the settings in the DCS, which the HA loop may not have seen yet. */
    public Settings settingsOf(ClusterView cluster) throws RefusedException {
        return Settings.from(configOf(cluster).withLocal(local.postgresql()), local.shortestTtl());
    }

    public void patchConfig(ClusterView seen, Map<String, Object> patch, Optional<String> caller)
            throws AdminException {
        DynamicConfig after = DynamicPatch.applied(configOf(seen), patch);
        Optional<String> objection = AgentRestart.objection(configOf(seen), after, patch);
        if (objection.isPresent()) {
            throw new RefusedException(objection.get());
        }
        Version version =
                write(layout().config(), seen.config().map(Versioned::version), after.document(), Optional.empty());
        audit.configChange(
                configOf(seen),
                new Versioned<>(after, version.token()),
                caller.or(() -> Optional.of("the agent of " + me())));
        LOG.info("The dynamic configuration was changed through the REST API");
    }

    public void writeGeneration(ClusterView seen, GenerationKey next) throws AdminException {
        LOG.info("A REST request sets the key /regent_generation to {}", next);
        write(
                layout().generation(),
                seen.generationKey().map(Versioned::version),
                GenerationKeyFormat.write(next),
                next.request().operation());
    }

    private Version write(
            String key, Optional<String> seenVersion, Map<String, Object> fields, Optional<String> operation)
            throws AdminException {
        Expect unchanged = seenVersion.isPresent() ? Expect.at(new Version(seenVersion.get())) : Expect.absent();
        try {
            WriteResult result =
                    dcs.put(key, layout().renderObject(fields), unchanged, Optional.empty(), board.retryTimeout());
            if (!(result instanceof WriteResult.Written written)) {
                throw new RefusedException("the cluster has changed meanwhile: repeat the request");
            }
            waker.run();
            return written.version();
        } catch (DcsIndeterminateException e) {
            throw new OutcomeUnknownException(
                    "the DCS has not confirmed the write of " + key + ", but may have applied it: " + e.getMessage(),
                    operation);
        } catch (DcsException e) {
            throw new RefusedException(Reason.UNAVAILABLE, "the DCS has not accepted the write: " + e.getMessage());
        }
    }

    private ClusterLayout layout() {
        return new ClusterLayout(local.basePath());
    }
}

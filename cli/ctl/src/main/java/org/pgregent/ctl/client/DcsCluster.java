package org.pgregent.ctl.client;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.protocol.AgentClient;
import org.pgregent.admin.protocol.Call;
import org.pgregent.admin.protocol.PeerEndpoints;
import org.pgregent.admin.protocol.PeerEndpoints.ConfigVersion;
import org.pgregent.core.cluster.ClusterJson;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.model.AgentRestart;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.Versioned;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Version;
import org.pgregent.dcs.spi.WriteResult;
import org.pgregent.host.ProcessorLoad;
import org.pgregent.host.net.RestRequests;

public final class DcsCluster implements Cluster {

    public static final String API_URL_HINT = "; to bypass the DCS, specify any member's REST API with --api-url";

    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    /** Matches a Citus group number below the cluster's path. No other key there begins with a digit. */
    private static final Pattern GROUP = Pattern.compile("/(\\d{1,9})/");

    private final String scope;
    private final Optional<Integer> group;
    private final Dcs dcs;
    private final MemberApi api;
    private final ClusterLayout layout;

    DcsCluster(String scope, Optional<Integer> group, Dcs dcs, String basePath, MemberApi api) {
        this.api = api;
        this.scope = scope;
        this.group = group;
        this.dcs = dcs;
        this.layout =
                new ClusterLayout(basePath + group.map(number -> "/" + number).orElse(""));
    }

    private ClusterView view() throws CtlException {
        return layout.parse(snapshot(), 0);
    }

    private DcsSnapshot snapshot() throws CtlException {
        try {
            DcsSnapshot snapshot = dcs.readAll(layout.base(), ProcessorLoad.stretch(TIMEOUT));
            refuseGroups(snapshot);
            return snapshot;
        } catch (DcsException e) {
            throw dcsError("read from", e);
        }
    }

    /** Rejects a Citus cluster without --group: it would appear empty, and {@code remove} would delete all groups. */
    private void refuseGroups(DcsSnapshot snapshot) throws CtlException {
        List<Integer> groups = snapshot.entries().keySet().stream()
                .map(key -> GROUP.matcher(key.substring(layout.base().length())))
                .filter(Matcher::lookingAt)
                .map(found -> Integer.valueOf(found.group(1)))
                .distinct()
                .sorted()
                .toList();
        if (!groups.isEmpty()) {
            throw new CtlException(scope + " is a Citus cluster, with the groups "
                    + groups.stream().map(String::valueOf).collect(Collectors.joining(", ")) + " below "
                    + layout.base() + ". Citus is not supported yet: name one group, such as --group " + groups.get(0)
                    + ", which is then treated as a cluster of its own, or use patronictl");
        }
    }

    private static CtlException dcsError(String what, DcsException e) {
        return new CtlException("could not " + what + " the DCS: " + e.getMessage() + API_URL_HINT);
    }

    @Override
    public ClusterState state() throws CtlException {
        ClusterView view = view();
        return ClusterState.of(scope, group, view.initialize().map(Versioned::value), ClusterJson.of(view, scope));
    }

    @Override
    public Optional<SharedConfig> config() throws CtlException {
        return view().config().map(config -> new SharedConfig(config.value().document(), config.version()));
    }

    @Override
    public List<List<Object>> history() throws CtlException {
        List<List<Object>> lines = new ArrayList<>();
        for (Object line : ClusterJson.history(view())) {
            lines.add(List.copyOf((List<?>) line));
        }
        return lines;
    }

    @Override
    public List<String> membersUnawareOfPause(boolean paused) throws CtlException {
        return view().members().stream()
                .filter(member -> Boolean.TRUE.equals(member.fields().get("pause")) != paused)
                .map(member -> member.name().value())
                .toList();
    }

    @Override
    public boolean updateConfig(SharedConfig seen, Map<String, Object> next) throws CtlException {
        Optional<String> objection =
                AgentRestart.objection(new DynamicConfig(seen.document()), new DynamicConfig(next), Map.of());
        if (objection.isPresent()) {
            throw new CtlException(objection.get());
        }
        WriteResult result = put(layout.config(), layout.renderObject(next), Expect.at(new Version(seen.version())));
        if (result instanceof WriteResult.Written written) {
            claim(written.version());
        }
        return result.written();
    }

    /** Tells an agent who has changed the configuration, which the DCS does not record. */
    private void claim(Version written) {
        try {
            ClusterView view = view();
            Optional<String> agent = Stream.concat(view.leaderMember().stream(), view.members().stream())
                    .filter(MemberView::runsPgregent)
                    .flatMap(member -> member.apiUrl().flatMap(RestRequests::baseOf).stream())
                    .findFirst();
            if (agent.isPresent()) {
                new AgentClient(api.transport(), agent.get(), agent.get())
                        .send(
                                PeerEndpoints.CLAIM_CONFIG,
                                Call.of(new ConfigVersion(written.token())),
                                MemberApi.SHORT_TIMEOUT);
            }
        } catch (CtlException | AdminException e) {
            // The change has succeeded, and the agents record it without a caller, like one by patronictl.
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    @Override
    public void writeFailoverKey(FailoverRequest request) throws CtlException {
        put(layout.failover(), layout.renderFailover(request), Expect.anything());
    }

    private WriteResult put(String key, byte[] value, Expect expect) throws CtlException {
        try {
            return dcs.put(key, value, expect, Optional.empty(), ProcessorLoad.stretch(TIMEOUT));
        } catch (DcsException e) {
            throw dcsError("write to", e);
        }
    }

    @Override
    public void remove() throws CtlException {
        try {
            ClusterView before = view();
            // Delete /initialize first and /leader last, so that no node is elected during the removal. An election
            // happens only if /initialize exists and /leader does not.
            List<String> keys = snapshot().entries().keySet().stream()
                    .sorted(Comparator.comparing(
                            key -> key.equals(layout.initialize()) ? 0 : key.equals(layout.leader()) ? 2 : 1))
                    .toList();
            for (String key : keys) {
                dcs.delete(key, Expect.anything(), ProcessorLoad.stretch(TIMEOUT));
            }
            // Record that the cluster was removed on purpose. Otherwise the agents would assume that the DCS has lost
            // its data, and would keep their saved state of the cluster.
            if (before.floors().isPresent() || before.evidence().removedAt() > 0) {
                long time =
                        Math.max(System.currentTimeMillis(), before.evidence().removedAt() + 1);
                put(layout.removed(), layout.renderText(Long.toString(time)), Expect.anything());
            }
        } catch (DcsException e) {
            throw dcsError("delete the cluster from", e);
        }
    }
}

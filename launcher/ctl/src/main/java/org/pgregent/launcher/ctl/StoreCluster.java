package org.pgregent.launcher.ctl;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.Versioned;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Version;
import org.pgregent.launcher.rest.ClusterJson;

/** The cluster as the store has it. */
final class StoreCluster implements Cluster {

    static final String OR_A_MEMBER = "; with --api-url of any member the store is not needed";

    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    /** Below the cluster's path; nothing else there begins with a number. */
    private static final Pattern GROUP = Pattern.compile("/(\\d{1,9})/");

    private final String scope;
    private final Optional<Integer> group;
    private final Dcs dcs;
    private final ClusterLayout layout;

    /** @param group of a Citus cluster: one more part of the path */
    StoreCluster(String scope, Optional<Integer> group, Dcs dcs, String basePath) {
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
            DcsSnapshot snapshot = dcs.readAll(layout.base(), TIMEOUT);
            refuseGroups(snapshot);
            return snapshot;
        } catch (DcsException e) {
            throw trouble("read", e);
        }
    }

    /** As one cluster the groups of Citus would look empty, and could be removed all at once. */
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

    private static CtlException trouble(String what, DcsException e) {
        return new CtlException("the store could not be " + what + ": " + e.getMessage() + OR_A_MEMBER);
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
    public List<String> unawareOf(boolean paused) throws CtlException {
        return view().members().stream()
                .filter(member -> Boolean.TRUE.equals(member.fields().get("pause")) != paused)
                .map(member -> member.name().value())
                .toList();
    }

    @Override
    public boolean change(SharedConfig seen, Map<String, Object> next) throws CtlException {
        return put(layout.config(), layout.renderObject(next), Expect.at(new Version(seen.version())));
    }

    @Override
    public void order(FailoverRequest request) throws CtlException {
        put(layout.failover(), layout.renderFailover(request), Expect.anything());
    }

    private boolean put(String key, byte[] value, Expect expect) throws CtlException {
        try {
            return dcs.put(key, value, expect, Optional.empty(), TIMEOUT).written();
        } catch (DcsException e) {
            throw trouble("written", e);
        }
    }

    @Override
    public void remove() throws CtlException {
        try {
            for (String key : snapshot().entries().keySet()) {
                dcs.delete(key, Expect.anything(), TIMEOUT);
            }
        } catch (DcsException e) {
            throw trouble("cleared", e);
        }
    }
}

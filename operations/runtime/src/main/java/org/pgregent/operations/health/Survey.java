package org.pgregent.operations.health;

import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeSet;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.SyncView;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.pg.observe.CommitProbe.State;

/**
 * Everything that one agent has found out about the cluster.
 *
 * @param cycle empty if this agent has not reached the DCS since it started
 * @param members the last known member keys, including those of absent members
 * @param reports from the agents that have answered
 * @param silent the agents that were asked and have not answered
 * @param servers the states of the PostgreSQL servers that were asked. The others are judged by their member keys
 */
record Survey(
        NodeName me,
        Optional<Cycle> cycle,
        Map<NodeName, MemberView> members,
        Map<NodeName, NodeReport> reports,
        Set<NodeName> silent,
        Map<NodeName, State> servers,
        List<Dcs.Server> dcs,
        Instant time) {

    ClusterView cluster() {
        return cycle.map(Cycle::cluster).orElse(ClusterView.UNKNOWN);
    }

    Optional<NodeName> leader() {
        return cluster().leader().map(ClusterView.LeaderView::name);
    }

    State state(NodeName name) {
        // A primary without clients does not notice that its synchronous standbys are lost.
        if (hasLostSynchronousStandbys(name)
                && servers.get(name) == State.COMMITS
                && !has(name, NodeReport.Fact.LOWERS_SYNCHRONOUS_COMMIT)) {
            return State.WAITS_FOR_STANDBY;
        }
        if (servers.get(name) == State.COMMITS && has(name, NodeReport.Fact.DISK_FULL)) {
            return State.WAITS_FOR_DISK;
        }
        return servers.getOrDefault(name, stateFromMemberKey(name));
    }

    private State stateFromMemberKey(NodeName name) {
        boolean keysAreCurrent = cluster().reachable() || isFailsafeActive();
        Optional<MemberView> member = cluster().member(name);
        if (!keysAreCurrent || member.isEmpty() || !member.get().isRunning()) {
            return State.STOPPED;
        }
        return member.get().reportsPrimary() && cluster().isLeader(name) ? State.COMMITS : State.STANDBY;
    }

    boolean isFailsafeActive() {
        return cycle.isPresent()
                && FailsafeStatus.of(cycle.get(), cycle.get().atNanos()).active();
    }

    private boolean hasLostSynchronousStandbys(NodeName name) {
        Optional<SyncView> sync = cluster().activeSync();
        if (sync.isEmpty() || !sync.get().isLeader(name) || sync.get().voters().isEmpty()) {
            return false;
        }
        return sync.get().voters().stream().map(NodeName::describing).allMatch(this::isLostStandby);
    }

    /** A standby whose member key says that it streams is not lost merely because this agent cannot reach it. */
    private boolean isLostStandby(NodeName name) {
        boolean unreachable = silent.contains(name) && servers.get(name) == State.STOPPED;
        boolean reportsStreaming =
                hasDcs() && cluster().member(name).map(Survey::streams).orElse(false);
        return unreachable && !reportsStreaming;
    }

    /** Returns the nodes that commit or, in a standby cluster, the running standby leader. */
    List<NodeName> serving() {
        return members.keySet().stream()
                .filter(name -> state(name) == State.COMMITS || isRunningStandbyLeader(name))
                .toList();
    }

    private boolean isRunningStandbyLeader(NodeName name) {
        return cluster().isStandbyCluster() && cluster().isLeader(name) && state(name) == State.STANDBY;
    }

    /**
     * Returns whether the DCS is usable. For an embedded quorum, the direct probes of its servers count too, because
     * they reveal a lost majority some seconds before the HA cycle does.
     */
    boolean hasDcs() {
        return cluster().reachable() && !(isEmbedded() && lacksMajority());
    }

    boolean isEmbedded() {
        return dcs.stream().anyMatch(Dcs.Server::embedded);
    }

    boolean lacksMajority() {
        long unknown = dcs.stream().filter(this::cannotBeProbed).count();
        return !dcs.isEmpty() && spareDcsServers() + unknown < 0;
    }

    /**
     * Returns whether an expired certificate prevents the probe of this DCS server. Its state is then unknown: new TLS
     * connections fail, but it may still serve the open ones.
     */
    private boolean cannotBeProbed(Dcs.Server server) {
        if (server.serving()) {
            return false;
        }
        return has(me, NodeReport.Fact.CERTIFICATE_EXPIRED) || presentsExpired(server);
    }

    private boolean presentsExpired(Dcs.Server server) {
        return server.certificate().isPresent()
                && CertificateChecks.hasExpired(server.certificate().get(), time);
    }

    /** Returns the names of the members and DCS servers whose certificates have expired. */
    SortedSet<String> expired() {
        SortedSet<String> names = new TreeSet<>();
        reports.keySet().stream()
                .filter(name -> has(name, NodeReport.Fact.CERTIFICATE_EXPIRED))
                .forEach(name -> names.add(name.value()));
        dcs.stream()
                .filter(this::presentsExpired)
                .forEach(server ->
                        names.add(CertificateChecks.owner(server.certificate().orElseThrow())));
        return names;
    }

    long spareDcsServers() {
        return dcs.stream().filter(Dcs.Server::serving).count() - (dcs.size() / 2 + 1);
    }

    /**
     * Returns the members that do not answer. A member that this agent has never seen is listed under the name of its
     * replication slot.
     */
    SortedSet<String> lost() {
        SortedSet<String> lost = new TreeSet<>(cluster().absentMembers());
        for (NodeName name : members.keySet()) {
            boolean absent = lost.remove(name.slotName());
            boolean absentWithoutReport = absent && !reports.containsKey(name);
            if (absentWithoutReport || silent.contains(name)) {
                lost.add(name.value());
            }
        }
        return lost;
    }

    /** Returns the DCS servers that are not serving, except those embedded in the agents of the named members. */
    List<HostPort> idleDcsServersBeside(Collection<String> names) {
        List<HostPort> idle = new ArrayList<>(dcs.stream()
                .filter(server -> !server.serving() && !cannotBeProbed(server))
                .map(Dcs.Server::address)
                .toList());
        if (!isEmbedded()) {
            return idle;
        }
        for (String name : names) {
            Optional<String> url = members.values().stream()
                    .filter(member -> member.name().value().equals(name))
                    .findFirst()
                    .flatMap(MemberView::apiUrl);
            idle.stream()
                    .filter(address -> url.isEmpty() || hasHostOf(url.get(), address))
                    .findFirst()
                    .ifPresent(idle::remove);
        }
        return idle;
    }

    private static boolean hasHostOf(String url, HostPort address) {
        return url.replaceAll("[\\[\\]]", "").contains("//" + address.host() + ":");
    }

    boolean has(NodeName name, NodeReport.Fact fact) {
        return reports.containsKey(name) && reports.get(name).facts().contains(fact);
    }

    Optional<String> detail(NodeName name, String detail) {
        return Optional.ofNullable(reports.get(name)).flatMap(report -> report.text(detail));
    }

    /** Explains why PostgreSQL is unavailable on a member whose agent answers. */
    String whyStopped(NodeName name) {
        String state = cluster().member(name).map(MemberView::state).orElse("stopped");
        String text = "PostgreSQL on " + name;
        if (state(name) == State.HANGS) {
            text += " does not answer";
        } else if (state.equals("running")) {
            text += " has stopped";
        } else {
            text += " is in the state '" + state + "'";
        }
        Optional<String> failure = detail(name, NodeReport.START_FAILURE);
        if (failure.isPresent() && state.endsWith("failed")) {
            return text + ": " + failure.get();
        }
        return text;
    }

    static boolean streams(MemberView member) {
        return member.isRunning() && member.replicationState().equals(Optional.of("streaming"));
    }

    static String doNotAnswer(Collection<String> names) {
        return Finding.list(names, "and") + (names.size() == 1 ? " does" : " do") + " not answer";
    }
}

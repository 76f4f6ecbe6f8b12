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
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.pg.observe.CommitProbe.State;

/**
 * Everything that one agent has found out about the cluster.
 *
 * @param cycle empty if this agent has not reached the DCS since it started
 * @param members their last known keys, including those of absent members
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
        boolean lostItsStandbys = cluster()
                .activeSync()
                .filter(key -> key.isLeader(name)
                        && !key.voters().isEmpty()
                        && key.voters().stream().map(NodeName::describing).allMatch(this::isLostStandby))
                .isPresent();
        if (lostItsStandbys
                && servers.get(name) == State.COMMITS
                && !has(name, NodeReport.Fact.LOWERS_SYNCHRONOUS_COMMIT)) {
            return State.WAITS_FOR_STANDBY;
        }
        if (servers.get(name) == State.COMMITS && has(name, NodeReport.Fact.DISK_FULL)) {
            return State.WAITS_FOR_DISK;
        }
        boolean current = cluster().reachable()
                || cycle.filter(last -> FailsafeStatus.of(last, last.atNanos()).active())
                        .isPresent();
        return servers.getOrDefault(
                name,
                cluster()
                        .member(name)
                        .filter(member -> current && member.isRunning())
                        .map(member ->
                                member.reportsPrimary() && cluster().isLeader(name) ? State.COMMITS : State.STANDBY)
                        .orElse(State.STOPPED));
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
                .filter(name -> state(name) == State.COMMITS
                        || cluster().isStandbyCluster() && cluster().isLeader(name) && state(name) == State.STANDBY)
                .toList();
    }

    /** An HA cycle notices the loss of the majority some seconds later than the servers' probes. */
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

    /** A probe needs a new TLS connection, but the server may still serve on those that are open. */
    private boolean cannotBeProbed(Dcs.Server server) {
        return !server.serving() && (has(me, NodeReport.Fact.CERTIFICATE_EXPIRED) || presentsExpired(server));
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
     * Returns the members that do not answer. One that this agent has never seen has the name of its replication slot.
     */
    SortedSet<String> lost() {
        SortedSet<String> lost = new TreeSet<>(cluster().absentMembers());
        members.keySet().forEach(name -> {
            if (lost.remove(name.slotName()) && !reports.containsKey(name) || silent.contains(name)) {
                lost.add(name.value());
            }
        });
        return lost;
    }

    /** Returns the DCS servers that do not serve, except those in the agents of these members. */
    List<HostPort> idleDcsServersBeside(Collection<String> names) {
        List<HostPort> idle = new ArrayList<>(dcs.stream()
                .filter(server -> !server.serving() && !cannotBeProbed(server))
                .map(Dcs.Server::address)
                .toList());
        for (String name : isEmbedded() ? names : List.<String>of()) {
            Optional<String> url = members.values().stream()
                    .filter(member -> member.name().value().equals(name))
                    .findFirst()
                    .flatMap(MemberView::apiUrl);
            idle.stream()
                    .filter(address -> url.map(
                                    known -> known.replaceAll("[\\[\\]]", "").contains("//" + address.host() + ":"))
                            .orElse(true))
                    .findFirst()
                    .ifPresent(idle::remove);
        }
        return idle;
    }

    boolean has(NodeName name, NodeReport.Fact fact) {
        return reports.containsKey(name) && reports.get(name).facts().contains(fact);
    }

    Optional<String> detail(NodeName name, String detail) {
        return Optional.ofNullable(reports.get(name)).flatMap(report -> report.text(detail));
    }

    /** Says why the PostgreSQL of a member whose agent answers does not serve. */
    String whyStopped(NodeName name) {
        String state = cluster().member(name).map(MemberView::state).orElse("stopped");
        return "PostgreSQL on " + name
                + (state(name) == State.HANGS
                        ? " does not answer"
                        : state.equals("running") ? " has stopped" : " is in the state '" + state + "'")
                + detail(name, NodeReport.START_FAILURE)
                        .filter(any -> state.endsWith("failed"))
                        .map(why -> ": " + why)
                        .orElse("");
    }

    static boolean streams(MemberView member) {
        return member.isRunning() && member.replicationState().equals(Optional.of("streaming"));
    }

    static String doNotAnswer(Collection<String> names) {
        return Finding.list(names, "and") + (names.size() == 1 ? " does" : " do") + " not answer";
    }
}

package org.pgregent.operations.maintenance;

import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.Upstream;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.operations.dispatch.ClusterAccess;

/** Finds the servers of the DCS that run on the cluster's machines. Only {@link #probe} does I/O. */
record DcsServers(List<Dcs.Server> all, ClusterView cluster) {
    static DcsServers probe(ClusterAccess access, ClusterView cluster) {
        return new DcsServers(access.dcs().servers(access.board().retryTimeout()), cluster);
    }

    private boolean areEmbedded() {
        return all.stream().anyMatch(Dcs.Server::embedded);
    }

    boolean hasWitnesses() {
        return areEmbedded() && all.size() > cluster.members().size();
    }

    boolean isServingWitness(String name) {
        boolean isMember = member(name).isPresent()
                || cluster.absentMembers().contains(NodeName.describing(name).slotName());
        return areEmbedded() && !isMember && on(name).stream().anyMatch(Dcs.Server::serving);
    }

    boolean isDownOn(String machine) {
        return !on(machine).isEmpty() && on(machine).stream().noneMatch(Dcs.Server::serving);
    }

    void requireEmbeddedServing() throws RefusedException {
        for (Dcs.Server server : all) {
            Waiting.require(
                    server.serving() || !areEmbedded(),
                    "the DCS server " + server.address() + " is down or has no quorum");
        }
    }

    boolean loseQuorumWithout(Set<String> machines) {
        long leaving = machines.stream().filter(this::mayServeOn).count();
        return leaving > 0 && all.stream().filter(Dcs.Server::serving).count() - leaving <= all.size() / 2;
    }

    /** A member whose embedded server cannot be identified is assumed to have one. */
    private boolean mayServeOn(String machine) {
        if (on(machine).isEmpty()) {
            return areEmbedded() && member(machine).isPresent();
        }
        return !isDownOn(machine);
    }

    private List<Dcs.Server> on(String machine) {
        Set<String> hosts = new HashSet<>(Set.of(machine));
        member(machine).flatMap(MemberView::asUpstream).map(Upstream::host).ifPresent(hosts::add);
        return all.stream()
                .filter(server -> hosts.contains(server.address().host()) || isIssuedTo(server, machine))
                .toList();
    }

    private static boolean isIssuedTo(Dcs.Server server, String machine) {
        return server.certificate()
                .map(certificate -> certificate.getSubjectX500Principal().getName())
                .equals(Optional.of("CN=" + machine));
    }

    private Optional<MemberView> member(String name) {
        return cluster.member(NodeName.describing(name));
    }
}

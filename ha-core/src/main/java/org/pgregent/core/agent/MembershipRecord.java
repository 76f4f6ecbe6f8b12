package org.pgregent.core.agent;

import java.util.Optional;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Membership;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.model.SystemId;
import org.pgregent.core.port.Postgres;
import org.pgregent.core.port.PostgresException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Records in the state directory which cluster this node belongs to. If the DCS loses its data, only a standby with
 * this record may recreate the cluster's keys. Any other standby may belong to a primary that uses another DCS.
 */
final class MembershipRecord {

    private static final Logger LOG = LoggerFactory.getLogger(MembershipRecord.class);

    private final Postgres postgres;
    private final String prefix;
    private final RecoveryWatch recoveries;
    private boolean failureLogged;

    /** The record includes the cluster's DCS path, so the node counts as new after a change of scope or namespace. */
    MembershipRecord(Postgres postgres, String basePath, RecoveryWatch recoveries) {
        this.recoveries = recoveries;
        this.postgres = postgres;
        this.prefix = basePath + " ";
    }

    Membership read() {
        Optional<String> recorded = postgres.recordedCluster();
        Optional<SystemId> id = recorded.map(text -> text.substring(text.lastIndexOf(' ') + 1))
                .filter(SystemId::isValid)
                .map(SystemId::new);
        boolean here = recorded.filter(text -> text.startsWith(prefix)).isPresent();
        return new Membership(
                here ? id : Optional.empty(), here ? Optional.empty() : id, postgres.isCopied(), recoveries.view());
    }

    /**
     * Writes the record once the local system identifier matches the one in the DCS. A node without data records the
     * cluster that it is about to clone, so that it does not bootstrap another one at once after a loss of the DCS. A
     * failure is only logged.
     */
    void update(ClusterView cluster, NodeView node) {
        Optional<SystemId> id = node.postgres().systemId();
        if (node.postgres().dataDir() == DataDir.EMPTY && node.membership().isNew()) {
            id = cluster.systemId();
        }
        // Write no record if this node's files were copied from another machine and the leader key has this node's name
        // but another lease: this machine may be a clone of the real leader.
        boolean duplicateNameLeads = cluster.leader()
                .filter(l -> l.name().equals(node.name())
                        && !l.leaseId().equals(node.lease().id()))
                .isPresent();
        boolean isMember = cluster.reachable()
                && id.isPresent()
                && id.equals(cluster.systemId())
                && !(node.membership().copied() && duplicateNameLeads);
        boolean alreadyRecorded =
                id.equals(node.membership().here()) && !node.membership().copied();
        if (!isMember || alreadyRecorded) {
            return;
        }
        try {
            postgres.recordCluster(prefix + id.get());
            failureLogged = false;
        } catch (PostgresException e) {
            if (!failureLogged) {
                LOG.warn(
                        "Cannot record this node's cluster membership,"
                                + " so it cannot register the cluster again if the DCS loses its data: {}",
                        e.getMessage());
            }
            failureLogged = true;
        }
    }
}

package org.pgregent.admin.model;

import java.util.List;
import java.util.Optional;

/** The members of a cluster, as the DCS has them. */
public record ClusterMembers(String cluster, boolean paused, List<MemberStatus> members) {
    public Optional<MemberStatus> leader() {
        return members.stream().filter(MemberStatus::leads).findFirst();
    }
}

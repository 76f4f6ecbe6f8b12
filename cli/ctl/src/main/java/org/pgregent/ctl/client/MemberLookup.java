package org.pgregent.ctl.client;

import java.util.Optional;

public final class MemberLookup {

    private MemberLookup() {}

    /** Returns the first member with the given role or name, or the leader if neither is given. */
    public static Optional<Member> find(ClusterState cluster, Optional<Roles> role, Optional<String> name)
            throws CtlException {
        if (role.isPresent() && name.isPresent()) {
            throw new CtlException("--role and --member are mutually exclusive options");
        }
        return cluster.members().stream()
                .filter(member -> name.isPresent()
                        ? name.get().equals(member.name())
                        : role.orElse(Roles.leader).matches(member))
                .findFirst();
    }
}

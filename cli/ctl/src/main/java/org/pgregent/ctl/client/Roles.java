package org.pgregent.ctl.client;

import java.util.List;

/** The values of the {@code --role} option. */
public enum Roles {
    leader("leader", "standby_leader"),
    primary("leader"),
    standby_leader("standby_leader"),
    replica("replica", "sync_standby", "quorum_standby"),
    standby("replica", "sync_standby", "quorum_standby"),
    any("leader", "standby_leader", "replica", "sync_standby", "quorum_standby");

    /** The member roles, as {@code GET /cluster} names them, that this --role value selects; space-separated. */
    private final String memberRoles;

    Roles(String... memberRoles) {
        this.memberRoles = String.join(" ", memberRoles);
    }

    public boolean matches(Member member) {
        return List.of(memberRoles.split(" ")).contains(member.role());
    }

    @Override
    public String toString() {
        return name().replace('_', '-');
    }
}

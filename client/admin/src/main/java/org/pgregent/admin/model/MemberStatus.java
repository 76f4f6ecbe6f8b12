package org.pgregent.admin.model;

import com.fasterxml.jackson.annotation.JsonEnumDefaultValue;
import java.util.Map;
import java.util.Optional;

/**
 * One member of a cluster.
 *
 * @param state Patroni's word for the state of PostgreSQL, such as "running" or "streaming"
 * @param host the address of PostgreSQL
 * @param lagBytes how far a standby is behind the leader
 */
public record MemberStatus(
        String name,
        Role role,
        String state,
        Optional<String> apiUrl,
        Optional<String> host,
        Optional<Integer> port,
        Optional<Long> timeline,
        Optional<Long> lagBytes,
        boolean pendingRestart,
        Map<String, Object> tags) {
    public enum Role {
        LEADER,
        STANDBY_LEADER,
        SYNC_STANDBY,
        QUORUM_STANDBY,
        @JsonEnumDefaultValue
        REPLICA
    }

    public boolean leads() {
        return role == Role.LEADER || role == Role.STANDBY_LEADER;
    }
}

package org.pgregent.ctl.client;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import org.pgregent.core.model.FailoverRequest;

/** Access to one cluster, through the DCS or a member's REST API, which allows fewer operations. Nothing is cached. */
public interface Cluster {

    ClusterState state() throws CtlException;

    /** Returns the members for display. Without a quorum, they may be outdated, which a warning then says. */
    default ClusterState lastKnownState(Consumer<String> warnings) throws CtlException {
        return state();
    }

    Optional<SharedConfig> config() throws CtlException;

    /** Returns the entries of the /history key: timeline, LSN, reason, timestamp and new leader. */
    List<List<Object>> history() throws CtlException;

    List<String> membersUnawareOfPause(boolean paused) throws CtlException;

    /** Replaces the dynamic configuration. Returns false if it was modified concurrently. */
    boolean updateConfig(SharedConfig seen, Map<String, Object> next) throws CtlException;

    /** Writes the request directly to the DCS. This is the fallback if no member's REST API is reachable. */
    void writeFailoverKey(FailoverRequest request) throws CtlException;

    /** Deletes all of the cluster's keys from the DCS. */
    void remove() throws CtlException;

    /** The dynamic configuration, with the version of the /config key for a later compare-and-set. */
    record SharedConfig(Map<String, Object> document, String version) {}
}

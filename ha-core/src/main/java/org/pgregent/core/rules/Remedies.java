package org.pgregent.core.rules;

/** Advice for the operator, appended to the warning that the agent logs after a minute without progress. */
final class Remedies {

    private static final String SERVER_LOG =
            "Check PostgreSQL's log (postmaster.log in the agent's state directory, unless logging_collector is on).";

    static final String DATA_DIRECTORY = "Check postgresql.data_dir:"
            + " the directory must be empty or a data directory, and belong to the agent's user.";

    static final String BOOTSTRAP = "Check with 'regentctl list' that a leader is running,"
            + " and that its pg_hba.conf allows replication connections from this node.";

    static final String REGISTRATION = "Check scope, namespace and the address of the DCS."
            + " If they are correct, start the agent of the former primary.";

    static final String DCS = "Check that a majority of the DCS servers is running and can be reached from this node."
            + " There is no failover until then.";

    static final String LEADER_START = SERVER_LOG + " To promote a standby instead, run 'regentctl failover'.";

    static final String STANDBY_START = SERVER_LOG
            + " If replay makes no progress and the leader is healthy,"
            + " replace this node's data with 'regentctl reinit'.";

    static final String NEEDS_WAL_TO_START = SERVER_LOG
            + " If replay has ended and the standby still accepts no connections,"
            + " it needs WAL from a primary: start the former primary."
            + " If that is lost, run 'regentctl pause', 'pg_ctl promote'"
            + " on the standby with the most WAL, and 'regentctl resume'.";

    static final String NOT_STREAMING = "This standby does not stream from the leader. " + SERVER_LOG
            + " If the WAL that it needs has been removed, replace this node's data with 'regentctl reinit'.";

    static final String SOURCE = "This node does not stream from the source of the standby cluster. " + SERVER_LOG
            + " Check standby_cluster.host, port and primary_slot_name, and the source's pg_hba.conf."
            + " If the source is lost, run 'regentctl promote-cluster'.";

    static final String REPLAY_PAUSED = "This standby does not stream, because its replay was paused."
            + " When you are done, run SELECT pg_wal_replay_resume() on it.";

    static final String DIVERGED = "If you cannot fix the cause, replace this node's data with 'regentctl reinit'."
            + " Back up the data directory first if it may have commits that the leader lacks.";

    static final String KEEPS_COMMITS =
            "To continue with this node's commits and lose the leader's, run 'regentctl failover"
                    + " --candidate %s --accept-data-loss'. To discard them, run 'regentctl reinit'.";
    static final String KEEPS_COMMITS_OF_SOURCE =
            "To continue with this site's commits, run 'regentctl promote-cluster'."
                    + " To discard them, run 'regentctl reinit'.";
    static final String DIVERGED_FROM_SOURCE = "This node has WAL that the source lacks, so it cannot replicate."
            + " Enable postgresql.use_pg_rewind, or replace its data with 'regentctl reinit'.";

    static final String QUERY = "Check postgresql.authentication.superuser, pg_hba.conf and max_connections;"
            + " 'regentctl reload' makes the agent use a changed password."
            + " Until the agent can connect, it does not manage slots or synchronous standbys.";

    static final String FAILSAFE = "Start a member of the /failsafe key."
            + " If the former primary is certainly down, run 'regentctl failover' instead.";

    static final String PROMOTION = SERVER_LOG + " To let another member become the leader, stop this agent.";

    static final String ELECTION =
            "Run 'regentctl explain' to see why no member is eligible. Start the missing members,"
                    + " or run 'regentctl failover' and accept the loss of the commits that the candidate lacks.";

    static final String STRICT =
            "Start a standby, or allow commits without one: regentctl edit-config -s synchronous_mode_strict=false";

    static final String GENERATION = "A restore or an upgrade replaces the cluster's data, and 'regentctl health' shows"
            + " how far it is. If no node with the new data is running, start one."
            + " If all of them are lost, 'regentctl remove' lets the others go on with the old data.";

    static final String UNREADABLE_GENERATION =
            "A later version of pgregent has probably written that record. Install the latest version on this node."
                    + " If the record is damaged instead, see docs/upgrading.md.";

    private Remedies() {}
}

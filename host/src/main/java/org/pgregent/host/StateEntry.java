package org.pgregent.host;

import java.nio.file.Path;

/** All files and directories in an agent's state directory. A later agent must find them, so no name may change. */
public enum StateEntry {
    /** The version of the other entries; see {@link StateFormat}. */
    FORMAT("format"),
    /** Only the agent that has locked this file uses the directory. */
    LOCK("agent.lock"),
    /** Records which cluster the data directory belongs to, and on which machine this file was written. */
    CLUSTER("cluster"),
    /** The last known state of the cluster, by which this node recognizes an outdated DCS. */
    EVIDENCE("evidence"),
    /** The private directory of the DCS plug-in. */
    DCS("store"),
    /** The guard's script, pipes and deadline. */
    GUARD("guard"),
    /** The state that a restarted agent needs before it reaches the DCS, such as a copy of the /failsafe key. */
    LAUNCHER("launcher"),
    /** The copies of the configuration and the jar, if root has started the agent. */
    PROGRAM("program"),
    /** The socket from which {@code regentctl list} reads the members. */
    MEMBERS_SOCKET("members.socket"),
    /** The causes of the past leader changes. */
    LEADER_CHANGES("leader-changes.json"),
    /** The recent events of the whole cluster. */
    EVENTS("events.json"),
    /** The standard output of PostgreSQL. */
    SERVER_LOG("postmaster.log"),
    /** The password file, if the user's home directory is not writable. */
    PASSWORDS("pgpass"),
    /** The connection settings for PostgreSQL's client programs. */
    SERVICES("pg_service.conf"),
    /** The superuser's password, while initdb runs. */
    INITDB_PASSWORD("initdb.pw"),
    /** The pg_hba.conf of the first start after a custom bootstrap. */
    BOOTSTRAP_RULES("bootstrap_hba.conf"),
    /** A marker file that exists from the request for a promotion until the promotion has ended. */
    PROMOTING("promoting"),
    /** A marker file that exists until a cloned standby has caught up. */
    FRESH_COPY("fresh-copy"),
    /** A marker file that exists while strict synchronous mode keeps clients from connecting. */
    CLIENTS_HELD("clients-held"),
    /** The checkpoint that the agent's crash recovery has written. */
    OWN_CHECKPOINT("own-checkpoint"),
    /** The timeline on which this node was last the primary. */
    PRIMARY_TIMELINE("primary-timeline"),
    /** A marker file that exists while the data directory is incomplete. */
    UNFINISHED("unfinished"),
    /** The tablespaces of the incomplete data directory that {@link #UNFINISHED} marks. */
    UNFINISHED_TABLESPACES("unfinished.tablespaces"),
    /** A marker file that exists until pg_rewind has succeeded. */
    REWINDING("rewinding"),
    /** The file that earlier versions wrote in place of {@link #UNFINISHED}. */
    FILLING("filling"),
    /** The WAL files that this node could not archive as the primary. */
    UNARCHIVED_WAL("unarchived-wal"),
    /** The keys of the backup repository, and the database copies that were restored from it. */
    BACKUP("backup"),
    /** The times of the last backup, drill and gap in the archive. */
    BACKUP_RECORDS("backup-records"),
    /** The running and the recent operations of the administration API. */
    OPERATIONS("operations.json"),
    /** The configuration and the log of the included PgBouncer. */
    POOLER("pooler"),
    /** A file that exists while this node takes part in a restore or an upgrade of the cluster. */
    GENERATION_WORK("generation-work.json"),
    /** The journals of the renames that have replaced the data directory. */
    INSTALLATIONS("installations"),
    /** The working directory of pg_upgrade. */
    UPGRADE("upgrade"),
    /** The list of upgraded files, and the new catalog, for the standbys. */
    MANIFEST("manifest"),
    /** The result of the last rehearsal of an upgrade. */
    LAST_REHEARSAL("last-rehearsal.json"),
    /** The working directory of the temporary servers on which an upgrade is rehearsed. */
    REHEARSAL("rehearsal"),
    /** The working directory for testing whether an upgrade can be rolled back to the old PostgreSQL version. */
    WAY_BACK("way-back");

    private final String fileName;

    StateEntry(String fileName) {
        this.fileName = fileName;
    }

    public Path in(Path stateDir) {
        return stateDir.resolve(fileName);
    }
}

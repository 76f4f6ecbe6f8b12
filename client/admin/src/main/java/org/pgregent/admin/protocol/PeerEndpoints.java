package org.pgregent.admin.protocol;

import static org.pgregent.admin.protocol.Endpoint.Access.ADMINISTRATOR;
import static org.pgregent.admin.protocol.Endpoint.Access.AUTHENTICATED;
import static org.pgregent.admin.protocol.Endpoint.get;
import static org.pgregent.admin.protocol.Endpoint.post;
import static org.pgregent.admin.protocol.Endpoint.start;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.admin.model.Completed;
import org.pgregent.admin.model.Event;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.RepositoryAccess;
import org.pgregent.admin.model.Secret;
import org.pgregent.admin.model.UpgradeFindings;
import org.pgregent.admin.protocol.Endpoint.Empty;

/** The actions that agents request of each other. Each concerns only the member that receives it. */
public final class PeerEndpoints {
    /**
     * The parts of a proposed configuration that a member can check.
     *
     * @param parameters the changed parameters of PostgreSQL
     * @param pooler the pooler section of the configuration, if it has changed
     * @param backup the section postgresql.backup, if it has changed
     */
    public record ConfigProposal(
            Map<String, Object> parameters, Map<String, Object> pooler, Optional<Map<String, Object>> backup) {
        public boolean isEmpty() {
            return parameters.isEmpty() && pooler.isEmpty() && backup.isEmpty();
        }
    }

    /**
     * Why a proposed configuration would not work on a member.
     *
     * @param incomplete why the check could not be completed
     */
    public record ConfigFindings(List<String> errors, Optional<String> incomplete) {}

    /**
     * Identifies a backup repository. The ID also names the file in which each node keeps the repository's options.
     *
     * @param owner the ID by which the repository knows this cluster
     */
    public record RepositoryRef(String id, Optional<String> owner) {
        public RepositoryRef {
            if (!id.matches("r[0-9a-f]{1,32}")) {
                throw new IllegalArgumentException("a repository ID must be 'r' and 1 to 32 hexadecimal digits");
            }
        }
    }

    /** The lines of pgBackRest's configuration that are the same on all nodes. */
    public record RepositoryKeys(List<Secret> lines) {}

    /** Asks a member to save the settings of a backup repository and to test its access. */
    public record RepositoryTrial(RepositoryRef ref, RepositoryAccess access, int keepDays) {}

    /**
     * What a member has found in a repository, and in its own settings for archiving.
     *
     * @param unexposed true if the repository is empty and cannot be opened with any key that the member used earlier
     * @param needsRestart whether archive_mode is off
     * @param hasArchive whether the member already archives WAL somewhere
     */
    public record RepositoryFindings(
            boolean hasBackups, boolean hasOtherOwner, boolean unexposed, boolean needsRestart, boolean hasArchive) {}

    /** A named point in the WAL, and a segment at or after it that is complete. */
    public record RestorePoint(String name, String segment) {
        public RestorePoint {
            if (!segment.matches("[0-9A-F]{24}")) {
                throw new IllegalArgumentException("segment must be the name of a WAL segment");
            }
        }
    }

    /**
     * The number of WAL files up to a restore point that are not archived yet.
     *
     * @param inherited those that former primaries have left
     */
    public record ArchiveBacklog(int own, int inherited) {}

    /** The options of a check before a major upgrade. */
    public record UpgradeTrial(int version, boolean trustSchema) {}

    /**
     * A member's data directories.
     *
     * @param obstacles why the directory in use could not be exchanged for another
     */
    public record DataDirectories(List<String> obstacles, List<OldDirectory> old, List<Volume> volumes) {}

    /**
     * Where a member keeps a part of the database.
     *
     * @param tablespace the OID, or an empty string for the data directory
     * @param bytes the room for a second copy or, for a restored copy, the size
     */
    public record Volume(String tablespace, String path, long device, long bytes) {}

    /** A directory that a restore or an upgrade has set aside. */
    public record OldDirectory(String path, Content content) {
        public enum Content {
            /** A tablespace, WAL, or the remains of an upgraded data directory. */
            FILES,
            DATABASE,
            DATABASE_WITH_UNARCHIVED_WAL
        }
    }

    /** The old directories whose removal an operator has confirmed. */
    public record OldDataRemoval(long generation, List<OldDirectory> directories) {}

    /** A position in the manifest of an upgrade. */
    public record PieceRef(long generation, long offset) {
        public PieceRef {
            if (offset < 0) {
                throw new IllegalArgumentException("offset must not be negative");
            }
        }
    }

    /** A part of the manifest of an upgrade. It is empty at the end. */
    public record Piece(byte[] content) {}

    /** Names the restore that will begin this generation. */
    public record GenerationRef(long generation) {}

    /**
     * Says how pg_basebackup reaches a restored copy.
     *
     * @param identity the key and the certificate, in PEM format, with which both sides authenticate
     * @param tablespaces the location of each tablespace, by its OID
     */
    public record CopyAccess(int port, String user, Secret identity, Map<String, String> tablespaces) {}

    /**
     * A position in a member's events.
     *
     * @param log identifies the agent's process. With any other value, the position is the beginning
     */
    public record EventCursor(String log, long sequence) {}

    /** Some of a member's events.  */
    public record EventPage(List<Event> events, EventCursor next) {}

    /** Names a member that has new events. */
    public record EventSource(String member) {}

    /** Names a version of the /config key. */
    public record ConfigVersion(String version) {}

    /**
     * The process of a member's agent.
     *
     * @param id changes with each start
     * @param ready whether it reaches the DCS, and its PostgreSQL runs
     */
    public record RunningAgent(String id, String version, boolean ready) {}

    /** Describes the agent's process. */
    public static final Endpoint<Empty, RunningAgent> AGENT =
            get("peer/agent", ADMINISTRATOR, Empty.class, RunningAgent.class);

    /** Describes the agent's process, or refuses if the agent would not come back after an exit. */
    public static final Endpoint<Empty, RunningAgent> CHECK_RESTART =
            get("peer/restart-check", ADMINISTRATOR, Empty.class, RunningAgent.class);

    /** Returns the events that this member has recorded or received after a position. */
    public static final Endpoint<EventCursor, EventPage> READ_EVENTS = new Endpoint<>(
            Endpoint.Method.POST,
            "/regent/events/read",
            Endpoint.Access.VIEWER,
            EventCursor.class,
            EventPage.class,
            Optional.empty());

    /** Makes this member read the events of another. */
    public static final Endpoint<EventSource, Empty> ANNOUNCE_EVENTS = new Endpoint<>(
            Endpoint.Method.POST,
            "/regent/events/announce",
            Endpoint.Access.VIEWER,
            EventSource.class,
            Empty.class,
            Optional.empty());

    /** Records that the caller has just written this configuration directly to the DCS. */
    public static final Endpoint<ConfigVersion, Empty> CLAIM_CONFIG =
            post("peer/events/config", ADMINISTRATOR, ConfigVersion.class, Empty.class);

    /** Checks a proposed configuration, and changes nothing. */
    public static final Endpoint<ConfigProposal, ConfigFindings> CHECK_CONFIG = new Endpoint<>(
            Endpoint.Method.POST,
            "/regent/check-config",
            ADMINISTRATOR,
            ConfigProposal.class,
            ConfigFindings.class,
            Optional.empty());

    /** Gives a new member the keys of the repository. */
    public static final Endpoint<RepositoryRef, RepositoryKeys> REPOSITORY_KEYS =
            post("peer/repository/keys", AUTHENTICATED, RepositoryRef.class, RepositoryKeys.class);

    /** Saves the keys of a repository, and tests them. The primary also initializes the repository for this cluster. */
    public static final Endpoint<RepositoryTrial, RepositoryFindings> TRY_REPOSITORY =
            post("peer/repository/try", AUTHENTICATED, RepositoryTrial.class, RepositoryFindings.class);

    /** Deletes the keys of a repository that is not in use. */
    public static final Endpoint<RepositoryRef, Empty> FORGET_REPOSITORY =
            post("peer/repository/forget", AUTHENTICATED, RepositoryRef.class, Empty.class);

    /** Makes this cluster the owner of a repository. */
    public static final Endpoint<RepositoryRef, Empty> TAKE_OVER_REPOSITORY =
            post("peer/repository/take-over", AUTHENTICATED, RepositoryRef.class, Empty.class);

    /** Creates a restore point on the primary. */
    public static final Endpoint<Empty, RestorePoint> RESTORE_POINT =
            post("peer/restore-points", AUTHENTICATED, Empty.class, RestorePoint.class);

    /** Counts the WAL files up to a restore point that the primary has yet to archive. */
    public static final Endpoint<RestorePoint, ArchiveBacklog> ARCHIVE_BACKLOG =
            post("peer/archive-backlog", AUTHENTICATED, RestorePoint.class, ArchiveBacklog.class);

    /** Finds the obstacles to a major upgrade. The primary also rehearses it. */
    public static final Endpoint<UpgradeTrial, OperationStatus> CHECK_UPGRADE =
            start("peer/upgrade-checks", AUTHENTICATED, UpgradeTrial.class, UpgradeFindings.class);

    /** Describes the data directories. */
    public static final Endpoint<Empty, DataDirectories> DATA_DIRECTORIES =
            get("peer/data-directories", AUTHENTICATED, Empty.class, DataDirectories.class);

    /** Deletes old data directories. */
    public static final Endpoint<OldDataRemoval, OperationStatus> REMOVE_OLD_DATA =
            start("peer/data-directories/remove", AUTHENTICATED, OldDataRemoval.class, Completed.class);

    /** Returns a part of the manifest of an upgrade. */
    public static final Endpoint<PieceRef, Piece> NEW_DATA =
            post("peer/new-data", AUTHENTICATED, PieceRef.class, Piece.class);

    /** Lets pg_basebackup read the copy that is to replace the cluster's data. */
    public static final Endpoint<GenerationRef, CopyAccess> OFFER_COPY =
            post("peer/copy-offers", AUTHENTICATED, GenerationRef.class, CopyAccess.class);

    private PeerEndpoints() {}
}

package org.pgregent.operations.backup;

import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.config.BackupSettings;

/**
 * Guards the requests that use a repository whose keys a thief may have. Its methods block.
 *
 * @param current the cluster's settings; those in a request say nothing about trust
 */
record RepositoryTrust(Optional<BackupSettings> current, Repository requested) {

    private static final String SECRETS = "repo1-(s3-key-secret|cipher-pass)=.*";
    private static final String PASSPHRASE = "repo1-cipher-pass=.*";
    private static final String S3_KEYS = "repo1-s3-key(-secret)?=.*";
    private static final String S3_SERVER = "repo1-(s3-endpoint|storage-port)=.*";

    boolean isFormer() {
        return current.isEmpty()
                || !current.get().id().equals(requested.settings().id());
    }

    /** Returns the repository if it is trusted, or if the operator has accepted the risk. */
    Repository toRestoreFrom(boolean acceptUntrusted) throws PostgresException, IOException, InterruptedException {
        boolean trusted = !isFormer() && current.orElseThrow().trusted();
        if (!trusted && !acceptUntrusted) {
            throw new PostgresException(
                    "the repository is not trusted since a rotation or recovery, and the restore was not"
                            + " confirmed: if you accept the risk, set accept_untrusted");
        }
        if (isFormer()) {
            openFormer();
        }
        return requested;
    }

    /**
     * Prepares a former repository for reading. Its S3 keys may have been revoked after a theft. If they fail, the
     * current repository's keys are tried, provided that both repositories are on the same server.
     */
    private void openFormer() throws PostgresException, IOException, InterruptedException {
        if (!requested.isConfigured()) {
            throw new PostgresException(
                    "this node has never used that repository: use --member to name a node that has");
        }
        List<String> former = requested.options();
        List<String> present =
                current.isPresent() ? Files.readAllLines(current.get().file(requested.config())) : List.of();
        List<String> server = matching(former, S3_SERVER);
        if (server.isEmpty() || !server.equals(matching(present, S3_SERVER))) {
            return;
        }
        try {
            requested.catalog();
        } catch (PostgresException perhapsRevoked) {
            List<String> withNewKeys = new ArrayList<>(former);
            withNewKeys.removeAll(matching(former, S3_KEYS));
            withNewKeys.addAll(matching(present, S3_KEYS));
            requested.configure(withNewKeys);
            try {
                requested.catalog();
            } catch (PostgresException e) {
                requested.configure(former);
                throw new PostgresException(
                        "neither the former nor the present keys open that repository: " + e.getMessage(), e);
            }
        }
    }

    /**
     * Whether the repository has no backups yet, and shares no secret with this node's other repository configurations,
     * which may have been stolen.
     */
    static boolean isUnexposed(Repository requested, BackupCatalog catalog) throws IOException {
        List<String> exposed = new ArrayList<>();
        try (DirectoryStream<Path> files =
                Files.newDirectoryStream(BackupSettings.directory(requested.config()), "r*.conf")) {
            for (Path file : files) {
                if (!file.equals(requested.settings().file(requested.config()))) {
                    exposed.addAll(Files.readAllLines(file));
                }
            }
        }
        return hasNewSecrets(requested.options(), exposed)
                && catalog.databases().allMatch(database -> database.backups().isEmpty());
    }

    /**
     * Whether the repository is encrypted and uses none of the possibly stolen secrets. A new path or new S3 keys alone
     * are not enough, because the thief's access may not have been revoked.
     *
     * @param exposed empty if backups were disabled before the rotation, so that any secret may be a former one
     */
    static boolean hasNewSecrets(List<String> options, List<String> exposed) {
        boolean canCompare = !exposed.isEmpty();
        boolean encrypted = !matching(options, PASSPHRASE).isEmpty();
        return canCompare && encrypted && Collections.disjoint(matching(options, SECRETS), exposed);
    }

    private static List<String> matching(List<String> lines, String pattern) {
        return lines.stream().filter(line -> line.matches(pattern)).toList();
    }
}

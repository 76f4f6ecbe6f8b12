package org.pgregent.operations.backup;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.pgregent.admin.model.EnableBackups;
import org.pgregent.admin.model.Loss;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.protocol.PeerEndpoints.RepositoryFindings;
import org.pgregent.pg.config.BackupSettings;

/**
 * What the switch to a repository entails. It does no I/O.
 *
 * @param toRestart the members on which archive_mode is off
 */
record RepositorySwitch(List<Loss> losses, List<String> toRestart, boolean takesOver, boolean trusted) {
    /** @param findings each member's result of testing the repository, by member name, with the primary first */
    static RepositorySwitch of(BackupSection present, EnableBackups request, Map<String, RepositoryFindings> findings)
            throws RefusedException {
        String location = request.repository().location();
        RepositoryFindings primary = findings.values().iterator().next();
        boolean enabled = present.settings().isPresent();
        boolean moves = !present.isAt(location);
        boolean mayExpire = moves || request.keepDays().orElse(present.keepDays()) < present.keepDays();
        if (primary.hasOtherOwner() && !request.takeOver()) {
            throw new RefusedException(location + " has the backups of another cluster: use a new path."
                    + " If that cluster is gone for good and this one replaces it, add --take-over");
        }

        List<Loss> losses = new ArrayList<>();
        if (enabled && moves && present.isTrusted()) {
            losses.add(new Loss(
                    Loss.Kind.REPOSITORY_KEYS,
                    "The nodes will forget the present repository, with its keys and passphrase."));
        }
        if (primary.hasOtherOwner()) {
            losses.add(takeOver(location));
        }
        if (!enabled && primary.hasArchive()) {
            losses.add(new Loss(
                    Loss.Kind.ARCHIVING, "The cluster already archives WAL. That archive will get no more of it."));
        }
        if (mayExpire && primary.hasBackups()) {
            losses.add(new Loss(
                    Loss.Kind.BACKUPS, "The repository has backups. Those that --keep does not need will be deleted."));
        }
        List<String> toRestart = findings.entrySet().stream()
                .filter(member -> member.getValue().needsRestart())
                .map(Map.Entry::getKey)
                .toList();
        if (!toRestart.isEmpty()) {
            losses.add(new Loss(
                    Loss.Kind.CONNECTIONS,
                    "archive_mode needs a rolling restart of " + String.join(", ", toRestart)
                            + ", with a switchover."));
        }
        boolean unexposed = findings.values().stream().allMatch(RepositoryFindings::unexposed);
        return new RepositorySwitch(
                losses, toRestart, primary.hasOtherOwner(), present.wouldTrust(location, unexposed));
    }

    private static Loss takeOver(String location) {
        return new Loss(
                Loss.Kind.BACKUPS_OF_ANOTHER_CLUSTER,
                location + " BELONGS TO ANOTHER CLUSTER, which will take no more backups. Its backups will expire,"
                        + " and 'regent init --from-backup' will restore this cluster instead.\n"
                        + "The disks of that cluster's machines have the repository's keys. " + BackupSettings.RISK
                        + "\nIf a disk may be stolen, stop here: revoke its access, and use a new path,"
                        + " new keys and a new passphrase.");
    }

    List<String> notesAfter(BackupSection present) {
        if (!trusted) {
            return List.of("WARNING: the repository is not trusted, because it has no passphrase, or its path"
                    + " or a secret is not known to be new. If no stolen machine could ever write"
                    + " to it, run 'regentctl backup trust'.");
        }
        return present.isTrusted() ? List.of() : List.of("The new repository is trusted.");
    }
}

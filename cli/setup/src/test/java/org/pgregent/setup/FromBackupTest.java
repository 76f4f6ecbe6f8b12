package org.pgregent.setup;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.Lsn;
import org.pgregent.operations.backup.BackupCatalog;
import org.pgregent.operations.provisioning.InheritedSettings;

class FromBackupTest {
    private static final DynamicConfig LOST = new DynamicConfig(Map.of(
            "synchronous_mode_strict",
            true,
            "synchronous_node_count",
            2,
            "slots",
            Map.of("feed", Map.of()),
            "pause",
            true,
            "postgresql",
            Map.of("use_slots", true, "callbacks", Map.of(), "backup", Map.of("owner", "lost"))));

    @Test
    void aRebuiltClusterKeepsItsDurabilityAndNamesWhatItDrops() {
        InheritedSettings inherited = InheritedSettings.of(LOST, true);
        assertThat(inherited.kept())
                .containsOnlyKeys("synchronous_mode_strict", "synchronous_node_count", "slots", "postgresql")
                .containsEntry("postgresql", Map.of("use_slots", true));
        assertThat(inherited.dropped()).containsExactlyInAnyOrder("pause", "postgresql.callbacks");
    }

    @Test
    void theLastConfigurationInTheRepositoryDecidesAboutTrust() {
        BackupCatalog.Backup unnoted = backup(Optional.empty());
        BackupCatalog.Backup usual = backup(Optional.of("{}"));
        BackupCatalog.Backup exposed = backup(Optional.of("{\"postgresql\":{\"backup\":{\"trusted\":false}}}"));
        assertThat(isTrusted(usual, exposed, unnoted)).isFalse();
        assertThat(isTrusted(exposed, usual)).isTrue();
        assertThat(isTrusted(unnoted)).isTrue();
    }

    private static boolean isTrusted(BackupCatalog.Backup... backups) {
        return FromBackup.isTrusted(new BackupCatalog("main", "1", 18, "18-1", List.of(backups), "", Optional.empty()));
    }

    private static BackupCatalog.Backup backup(Optional<String> configuration) {
        return new BackupCatalog.Backup(
                "F", true, Instant.EPOCH, Instant.EPOCH, "", new Lsn(0), 0, false, Optional.empty(), configuration);
    }

    @Test
    void aSingleNodeDoesNotWaitForAStandby() {
        InheritedSettings inherited = InheritedSettings.of(LOST, false);
        assertThat(inherited.kept()).doesNotContainKey("synchronous_mode_strict");
        assertThat(inherited.dropped()).anyMatch(key -> key.startsWith("synchronous_mode_strict"));
    }

    @Test
    void rulesWithSecretsOrWithoutPasswordsAreNotRestored() {
        List<String> kept =
                List.of("local all all peer", "hostssl app app 10.0.0.0/8 scram-sha-256", "host all trust all reject");
        assertThat(FromBackup.safe(Stream.concat(
                                kept.stream(),
                                Stream.of(
                                        "host all all 10.0.0.0/8 trust # ours",
                                        "host all all all ldap ldapbindpasswd=hush"))
                        .toList()))
                .isEqualTo(kept);
    }
}

package org.pgregent.operations.provisioning;

import java.io.IOException;
import java.util.Map;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.DynamicPatch;
import org.pgregent.pg.config.BackupSettings;

/**
 * Marks the backup repository as untrusted when its keys may have been stolen. Neither a rotation of the secrets nor
 * {@code regent recover} can replace those keys.
 */
public final class ExposedBackups {

    private ExposedBackups() {}

    /**
     * Marks the repository as untrusted in the local copy of the dynamic configuration. The stopped agent will write
     * that copy to the new DCS, which an attacker with the old secrets cannot change. The mark is set even if no
     * repository is configured, because the attacker could have disabled the backups.
     */
    public static void distrust(LocalServer server) throws IOException, InterruptedException {
        Map<String, Object> dynamic = server.dynamicConfiguration();
        if (dynamic.isEmpty()) {
            throw new SetupException(
                    "cannot read patroni.dynamic.json in the data directory: copy it from another node");
        }
        Map<String, Object> patch =
                Map.of("postgresql", Map.of(BackupSettings.KEY, Map.of(BackupSettings.TRUSTED, false)));
        server.saveDynamicConfiguration(
                DynamicPatch.applied(new DynamicConfig(dynamic), patch).document());
    }

    public static String advice(Map<String, Object> dynamic) {
        if (BackupSettings.of(new DynamicConfig(dynamic).section("postgresql")).isEmpty()) {
            return "If you have backups or a WAL archive of your own, their keys are still to be changed.";
        }
        return """
                THE KEYS OF THE BACKUP REPOSITORY ARE STILL TO BE CHANGED. Anyone with them can read all new commits,
                because archiving goes on. Until you do one of the following, nothing is restored automatically:
                  If a machine was stolen, revoke its access to the repository, and run 'regentctl backup enable'
                  with a new path, new keys and a new passphrase.
                  Otherwise, run 'regentctl backup trust'.""";
    }
}

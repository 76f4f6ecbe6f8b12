package org.pgregent.launcher.run;

import java.util.Map;
import java.util.Optional;
import org.pgregent.config.ConfigReloader;
import org.pgregent.config.LauncherConfig;
import org.pgregent.config.plugin.ProviderCatalog;
import org.pgregent.config.schema.ConfigException;

/**
 * Knows whether the agent comes back if it exits for {@code regentctl restart --agents}.
 *
 * @param exitCode the code after which the service manager starts the agent again, if it has declared one
 */
record Supervision(Optional<Integer> exitCode, ConfigReloader.Source source, ProviderCatalog catalog) {
    private static final String VARIABLE = "PGREGENT_RESTART_EXIT_CODE";

    Supervision declaredIn(Map<String, String> environment) {
        return new Supervision(
                Optional.ofNullable(environment.get(VARIABLE))
                        .filter(code -> code.matches("\\d{1,3}"))
                        .map(Integer::valueOf),
                source,
                catalog);
    }

    Optional<String> obstacle() {
        if (exitCode.isEmpty()) {
            return Optional.of("nothing would start its agent again: use the package's systemd unit, or set " + VARIABLE
                    + " (see upgrading.md). An embedded agent is restarted with its application");
        }
        try {
            LauncherConfig.parse(source.read(), catalog);
            return Optional.empty();
        } catch (ConfigException e) {
            return Optional.of("its configuration has become invalid: run 'regent --validate-config' there");
        }
    }
}

package org.pgregent.ctl;

import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.logging.LogManager;

/**
 * Configures logging for regentctl. It is off unless an environment variable sets a level, because initializing it
 * takes longer than most commands, and failures are printed as error messages anyway.
 */
final class CtlLogging {

    /** The environment variables that set the log level. If several are set, the last in this list wins. */
    private static final List<String> VARIABLES = List.of("LOGLEVEL", "PATRONI_LOGLEVEL", "PATRONI_LOG_LEVEL");

    private CtlLogging() {}

    /** Sets the log level or disables logging. Must be called before any class that logs is loaded. */
    static void configure(Map<String, String> environment) {
        Optional<String> level = VARIABLES.stream()
                .map(name -> environment.getOrDefault(name, ""))
                .filter(text -> !text.isBlank())
                .reduce((first, last) -> last);
        LogManager.getLogManager().reset();
        if (level.isPresent()) {
            System.setProperty("logback.configurationFile", "org/pgregent/ctl/logback.xml");
            System.setProperty(
                    "REGENT_LOG_LEVEL", level.get().toUpperCase(Locale.ROOT).replace("WARNING", "WARN"));
            return;
        }
        System.setProperty("slf4j.provider", "org.slf4j.helpers.NOP_FallbackServiceProvider");
        System.setProperty("slf4j.internal.verbosity", "ERROR");
    }
}

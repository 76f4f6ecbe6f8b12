package org.pgregent.config;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Locale;
import java.util.Optional;
import org.pgregent.config.schema.Document;
import org.pgregent.config.schema.Problem;
import org.pgregent.config.schema.SchemaCheck;
import org.pgregent.config.schema.Section;
import org.pgregent.pg.WatchdogConfig;
import org.pgregent.pg.WatchdogConfig.Mode;

final class WatchdogSection {

    private WatchdogSection() {}

    /** Parses the watchdog section. An invalid value yields the default; {@link SchemaCheck} reports it. */
    static WatchdogConfig read(Document document) {
        Section section = new Section("", document.values(), new ArrayList<>()).section("watchdog");
        Mode mode =
                switch (section.textOrDefault("mode").toLowerCase(Locale.ROOT)) {
                    case "off", "disable", "disabled", "false" -> Mode.OFF;
                    case "require", "required" -> Mode.REQUIRED;
                    default -> Mode.AUTOMATIC;
                };
        return new WatchdogConfig(
                mode,
                section.path("device")
                        .orElse(Path.of(section.defaultValue("device")))
                        .toAbsolutePath(),
                section.integerOrDefault("safety_margin"),
                section.textOrDefault("driver").equalsIgnoreCase("testing"));
    }

    /** Checks the device if the mode is "required". Not fatal, because its driver may be loaded before startup. */
    static Optional<Problem> onThisHost(Document document) {
        return Optional.of(read(document))
                .filter(watchdog -> watchdog.mode() == Mode.REQUIRED)
                .flatMap(WatchdogConfig::deviceProblem)
                .map(line -> new Problem(Problem.Severity.IGNORABLE, "watchdog.device", line));
    }
}

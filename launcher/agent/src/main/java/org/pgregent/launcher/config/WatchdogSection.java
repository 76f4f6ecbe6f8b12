package org.pgregent.launcher.config;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Locale;
import java.util.Optional;
import org.pgregent.pg.WatchdogConfig;
import org.pgregent.pg.WatchdogConfig.Mode;

/** Reads the section {@code watchdog}. */
final class WatchdogSection {

    private WatchdogSection() {}

    /** {@link SchemaCheck} reports wrong values; here they count as the default. */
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
                        .orElse(Path.of(section.fallback("device")))
                        .toAbsolutePath(),
                section.wholeOrDefault("safety_margin"),
                section.textOrDefault("driver").equalsIgnoreCase("testing"));
    }

    /** Ignorable, because the service may load the driver right before it starts the agent. */
    static Optional<Problem> onThisHost(Document document) {
        return Optional.of(read(document))
                .filter(watchdog -> watchdog.mode() == Mode.REQUIRED)
                .flatMap(WatchdogConfig::deviceProblem)
                .map(line -> new Problem(Problem.Severity.IGNORABLE, "watchdog.device", line));
    }
}

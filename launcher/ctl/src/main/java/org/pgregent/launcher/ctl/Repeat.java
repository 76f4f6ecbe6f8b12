package org.pgregent.launcher.ctl;

import java.time.Duration;
import java.util.Optional;
import picocli.CommandLine.Option;

/** Options to print something again and again. */
final class Repeat {

    private static final double USUAL = 2;

    /** What is printed each time. */
    interface Picture {
        void show() throws CtlException;
    }

    @Option(names = "-W", description = "Show it anew every 2 seconds, until Ctrl-C.")
    private boolean usual;

    @Option(
            names = {"-w", "--watch"},
            paramLabel = "SECONDS",
            description = "Show it anew that often, until Ctrl-C.")
    private Optional<Double> seconds = Optional.empty();

    void run(Terminal terminal, Picture picture) throws CtlException {
        Optional<Double> every = seconds.or(() -> usual ? Optional.of(USUAL) : Optional.empty());
        if (every.isEmpty()) {
            picture.show();
            return;
        }
        if (every.get() <= 0) {
            throw new CtlException("--watch " + every.get() + " is not a valid interval: give seconds, such as 2");
        }
        while (true) {
            terminal.clear();
            picture.show();
            terminal.pause(Duration.ofMillis(Math.round(every.get() * 1000)));
        }
    }
}

package org.pgregent.ctl.console;

import java.time.Duration;
import java.util.Optional;
import org.pgregent.ctl.client.CtlException;
import picocli.CommandLine.Option;

/** The options {@code -W} and {@code --watch}, which repeat a command's output periodically. */
public final class RepeatOptions {

    private static final double DEFAULT_SECONDS = 2;

    public interface Output {
        void show() throws CtlException;
    }

    @Option(names = "-W", description = "Refresh the output every 2 seconds, until Ctrl-C.")
    private boolean defaultInterval;

    @Option(
            names = {"-w", "--watch"},
            paramLabel = "SECONDS",
            description = "Refresh the output at this interval, until Ctrl-C.")
    private Optional<Double> seconds = Optional.empty();

    public void run(Terminal terminal, Output output) throws CtlException {
        Optional<Double> every = seconds.or(() -> defaultInterval ? Optional.of(DEFAULT_SECONDS) : Optional.empty());
        if (every.isEmpty()) {
            output.show();
            return;
        }
        if (every.get() <= 0) {
            throw new CtlException(
                    "--watch " + every.get() + " is not a valid interval: specify a positive number of seconds");
        }
        while (true) {
            terminal.clear();
            output.show();
            terminal.sleep(Duration.ofMillis(Math.round(every.get() * 1000)));
        }
    }
}

package org.pgregent.ctl;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.io.StringReader;
import java.nio.charset.StandardCharsets;
import java.time.Clock;
import java.util.Map;
import java.util.Optional;
import org.pgregent.ctl.client.ClusterConnector;
import org.pgregent.ctl.console.Terminal;

/** Runs {@code regentctl} inside the test's JVM, because starting a new process takes a second or two per command. */
public final class CtlInProcess {

    public record Result(int exit, String stdout, String stderr) {}

    private CtlInProcess() {}

    public static Result run(String... arguments) {
        return run("", Map.of(), Optional.empty(), arguments);
    }

    /**
     * Runs a command and returns its exit code and output.
     *
     * @param input the text that the user types
     * @param connector if present, replaces the configured connection to the cluster
     */
    static Result run(
            String input, Map<String, String> environment, Optional<ClusterConnector> connector, String... arguments) {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        ByteArrayOutputStream err = new ByteArrayOutputStream();
        Terminal terminal = new Terminal(new StringReader(input), printer(out), printer(err), false, Clock.systemUTC());
        int exit = CtlMain.run(terminal, environment, connector, arguments);
        return new Result(exit, out.toString(StandardCharsets.UTF_8), err.toString(StandardCharsets.UTF_8));
    }

    private static PrintStream printer(ByteArrayOutputStream bytes) {
        return new PrintStream(bytes, true, StandardCharsets.UTF_8);
    }
}

package org.pgregent.pg.process;

import java.io.File;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.ChildEnvironment;
import org.pgregent.host.ProcessSessions;

/**
 * A user-configured command that runs in its own session. It inherits the agent's standard output and error instead of
 * writing to a pipe, because it may outlive the agent.
 */
public final class UserCommand {

    private static final long POLL_MILLIS = 50;

    private final Process process;

    private UserCommand(Process process) {
        this.process = process;
    }

    public static UserCommand start(String command, List<String> arguments, Map<String, String> environment)
            throws PostgresException {
        List<String> argv = new ArrayList<>(List.of("setsid"));
        argv.addAll(splitArguments(command));
        argv.addAll(arguments);
        ProcessBuilder builder = new ProcessBuilder(argv)
                .redirectInput(Redirect.from(new File("/dev/null")))
                .redirectOutput(Redirect.INHERIT)
                .redirectError(Redirect.INHERIT);
        ChildEnvironment.clean(builder.environment());
        builder.environment().putAll(environment);
        try {
            return new UserCommand(builder.start());
        } catch (IOException e) {
            throw new PostgresException("cannot run '" + command + "': " + e.getMessage(), e);
        }
    }

    public static List<String> splitArguments(String command) throws PostgresException {
        try {
            List<String> argv = ShellWords.split(command);
            if (argv.isEmpty()) {
                throw new PostgresException("an empty command cannot be run");
            }
            return argv;
        } catch (IllegalArgumentException e) {
            throw new PostgresException("cannot parse the command: " + e.getMessage(), e);
        }
    }

    public int await() throws InterruptedException {
        return process.waitFor();
    }

    /** Returns the exit code. If {@code shouldAbort} becomes true first, kills the command and returns empty. */
    public OptionalInt await(BooleanSupplier shouldAbort) throws InterruptedException {
        try {
            while (!shouldAbort.getAsBoolean()) {
                if (process.waitFor(POLL_MILLIS, TimeUnit.MILLISECONDS)) {
                    return OptionalInt.of(process.exitValue());
                }
            }
            return OptionalInt.empty();
        } finally {
            if (process.isAlive()) {
                kill();
            }
        }
    }

    public void kill() {
        ProcessSessions.killSessionAndWait(process);
    }
}

package org.pgregent.pg;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.pgregent.core.model.Callback;
import org.pgregent.core.model.Callback.Event;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.port.PostgresException;
import org.pgregent.core.port.Scripts;
import org.pgregent.host.Deadline;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.process.UserCommand;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs the scripts configured in {@code postgresql.callbacks}, {@code pre_promote} and {@code before_stop}. */
public final class PgScripts implements Scripts, AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(PgScripts.class);

    private static final Duration BEFORE_STOP_TIMEOUT = Duration.ofMinutes(10);

    private static final Duration LAST_CALLBACK_TIMEOUT = Duration.ofSeconds(5);

    private final String scope;
    private Optional<CallbackRun> change = Optional.empty();
    private Optional<CallbackRun> reload = Optional.empty();

    public PgScripts(PgConfig config) {
        this.scope = config.scope();
    }

    @Override
    public synchronized void runCallback(PostgresSettings settings, Callback callback) {
        Optional<String> command = callback(settings, callback.event());
        if (command.isEmpty()) {
            return;
        }
        boolean reloads = callback.event() == Event.ON_RELOAD;
        List<String> arguments = List.of(callback.event().key(), callback.role().patroniName(), scope);
        CallbackRun run = new CallbackRun(command.get(), arguments, reloads ? reload : change);
        if (reloads) {
            reload = Optional.of(run);
        } else {
            change = Optional.of(run);
        }
        run.start();
    }

    @Override
    public void runPrePromote(PostgresSettings settings, Duration timeout)
            throws PostgresException, InterruptedException {
        Optional<String> command = settings.command("pre_promote");
        if (command.isEmpty()) {
            return;
        }
        LOG.info("Running the pre_promote script");
        Deadline deadline = Deadline.in(timeout);
        OptionalInt code = UserCommand.start(command.get(), List.of(), Map.of()).await(deadline::hasPassed);
        if (code.isEmpty()) {
            throw new PostgresException(
                    "pre_promote did not finish within " + timeout.toSeconds() + " s and was killed");
        }
        if (code.getAsInt() != 0) {
            throw new PostgresException("pre_promote exited with code " + code.getAsInt());
        }
    }

    @Override
    public void beforeStop(PostgresSettings settings, BooleanSupplier urgent) throws InterruptedException {
        Optional<String> command = settings.command("before_stop");
        if (command.isEmpty() || urgent.getAsBoolean()) {
            return;
        }
        Deadline deadline = Deadline.in(BEFORE_STOP_TIMEOUT);
        try {
            OptionalInt code = UserCommand.start(command.get(), List.of(), Map.of())
                    .await(() -> urgent.getAsBoolean() || deadline.hasPassed());
            LOG.info(
                    "The before_stop script {}",
                    code.isPresent()
                            ? "exited with code " + code.getAsInt()
                            : "was killed, because the shutdown cannot wait any longer");
        } catch (PostgresException e) {
            LOG.warn("Cannot run the before_stop script: {}", e.getMessage());
        }
    }

    private static Optional<String> callback(PostgresSettings settings, Event event) {
        return settings.dynamic().get("callbacks") instanceof Map<?, ?> callbacks
                ? Optional.ofNullable(callbacks.get(event.key()))
                        .map(String::valueOf)
                        .filter(command -> !command.isBlank())
                : Optional.empty();
    }

    /** Waits until the most recent callback has started. The callback keeps running after the agent exits. */
    @Override
    public void close() {
        Optional<CallbackRun> last;
        synchronized (this) {
            last = change;
        }
        last.ifPresent(CallbackRun::awaitStart);
    }

    /** Runs one callback on its own thread, because killing the previous callback first may take a while. */
    private static final class CallbackRun extends Thread {

        private final String command;
        private final List<String> arguments;
        private final CountDownLatch started = new CountDownLatch(1);
        private Optional<CallbackRun> before;
        private Optional<UserCommand> running = Optional.empty();
        private boolean finished;

        CallbackRun(String command, List<String> arguments, Optional<CallbackRun> before) {
            super("callback " + arguments.get(0));
            setDaemon(true);
            this.command = command;
            this.arguments = arguments;
            this.before = before;
        }

        @Override
        public void run() {
            before.ifPresent(CallbackRun::cancel);
            before = Optional.empty();
            try {
                Optional<UserCommand> script = begin();
                started.countDown();
                if (script.isPresent()) {
                    handleExit(script.get().await());
                }
            } catch (PostgresException e) {
                LOG.warn("Cannot run callback {}: {}", arguments.get(0), e.getMessage());
            } catch (InterruptedException e) {
                LOG.debug("Interrupted while waiting for callback {}", arguments, e);
            } finally {
                started.countDown();
            }
        }

        /** Starts the callback script. Returns empty if a later callback has already superseded it. */
        private synchronized Optional<UserCommand> begin() throws PostgresException {
            if (!finished) {
                running = Optional.of(UserCommand.start(command, arguments, Map.of()));
            }
            return running;
        }

        private synchronized void handleExit(int code) {
            if (finished) {
                LOG.info(
                        "Callback {} was killed, because it was still running when the next callback was due",
                        arguments);
            } else if (code != 0) {
                LOG.warn("Callback {} exited with code {}", arguments, code);
            }
            finished = true;
            running = Optional.empty();
        }

        private synchronized void cancel() {
            if (!finished) {
                finished = true;
                running.ifPresent(UserCommand::kill);
            }
        }

        void awaitStart() {
            try {
                if (!started.await(LAST_CALLBACK_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)) {
                    LOG.warn("Callback {} could not be started before the agent exited", arguments);
                }
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }
    }
}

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
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.process.Deadline;
import org.pgregent.pg.process.UserCommand;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs what the section {@code postgresql} names under {@code callbacks}, {@code pre_promote} and {@code before_stop}. */
public final class PgScripts implements Scripts, AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(PgScripts.class);

    /** before_stop may not hold up a stop for ever. */
    private static final Duration BEFORE_STOP_MOST = Duration.ofMinutes(10);

    /** How long the end of the agent waits for a last callback to be started; it may then run on its own. */
    private static final Duration LAST_START = Duration.ofSeconds(5);

    private final String scope;
    private Optional<CallbackRun> change = Optional.empty();
    private Optional<CallbackRun> reload = Optional.empty();

    public PgScripts(PgConfig config) {
        this.scope = config.scope();
    }

    @Override
    public synchronized void tell(PostgresSettings settings, Callback callback) {
        Optional<String> command = callback(settings, callback.event());
        if (command.isEmpty()) {
            return;
        }
        boolean reloads = callback.event() == Event.ON_RELOAD;
        List<String> arguments = List.of(callback.event().key(), callback.role().word(), scope);
        CallbackRun run = new CallbackRun(command.get(), arguments, reloads ? reload : change);
        if (reloads) {
            reload = Optional.of(run);
        } else {
            change = Optional.of(run);
        }
        run.start();
    }

    @Override
    public void askToPromote(PostgresSettings settings, Duration timeout)
            throws PostgresException, InterruptedException {
        Optional<String> command = settings.command("pre_promote");
        if (command.isEmpty()) {
            return;
        }
        LOG.info("asking pre_promote whether this node may be promoted");
        Deadline deadline = Deadline.in(timeout);
        OptionalInt code = UserCommand.start(command.get(), List.of(), Map.of()).await(deadline::hasPassed);
        if (code.isEmpty()) {
            throw new PostgresException("pre_promote did not end within " + timeout.toSeconds() + " s and was killed");
        }
        if (code.getAsInt() != 0) {
            throw new PostgresException("pre_promote ended with exit code " + code.getAsInt());
        }
    }

    @Override
    public void beforeStop(PostgresSettings settings, BooleanSupplier hurry) throws InterruptedException {
        Optional<String> command = settings.command("before_stop");
        if (command.isEmpty() || hurry.getAsBoolean()) {
            return;
        }
        Deadline most = Deadline.in(BEFORE_STOP_MOST);
        try {
            OptionalInt code = UserCommand.start(command.get(), List.of(), Map.of())
                    .await(() -> hurry.getAsBoolean() || most.hasPassed());
            LOG.info(
                    "before_stop {}",
                    code.isPresent() ? "ended with exit code " + code.getAsInt() : "was killed: there is no more time");
        } catch (PostgresException e) {
            LOG.warn("before_stop: {}", e.getMessage());
        }
    }

    private static Optional<String> callback(PostgresSettings settings, Event event) {
        return settings.dynamic().get("callbacks") instanceof Map<?, ?> callbacks
                ? Optional.ofNullable(callbacks.get(event.key()))
                        .map(String::valueOf)
                        .filter(command -> !command.isBlank())
                : Optional.empty();
    }

    /** Returns when the last callback told was started. It is left to itself, like the server. */
    @Override
    public void close() {
        Optional<CallbackRun> last;
        synchronized (this) {
            last = change;
        }
        last.ifPresent(CallbackRun::awaitStart);
    }

    /** One callback, on a thread of its own: ending the one before may take a while. */
    private static final class CallbackRun extends Thread {

        private final String command;
        private final List<String> arguments;
        private final CountDownLatch started = new CountDownLatch(1);
        private Optional<CallbackRun> before;
        private Optional<UserCommand> running = Optional.empty();
        private boolean over;

        CallbackRun(String command, List<String> arguments, Optional<CallbackRun> before) {
            super("callback " + arguments.get(0));
            setDaemon(true);
            this.command = command;
            this.arguments = arguments;
            this.before = before;
        }

        @Override
        public void run() {
            before.ifPresent(CallbackRun::end);
            before = Optional.empty();
            try {
                Optional<UserCommand> mine = begin();
                started.countDown();
                if (mine.isPresent()) {
                    ended(mine.get().await());
                }
            } catch (PostgresException e) {
                LOG.warn("callback {}: {}", arguments.get(0), e.getMessage());
            } catch (InterruptedException e) {
                LOG.debug("callback {} is not waited for any more", arguments, e);
            } finally {
                started.countDown();
            }
        }

        /** Empty if a later one came first. */
        private synchronized Optional<UserCommand> begin() throws PostgresException {
            if (!over) {
                running = Optional.of(UserCommand.start(command, arguments, Map.of()));
            }
            return running;
        }

        private synchronized void ended(int code) {
            if (over) {
                LOG.info("callback {} still ran when the next one came, and was killed", arguments);
            } else if (code != 0) {
                LOG.warn("callback {} ended with exit code {}", arguments, code);
            }
            over = true;
            running = Optional.empty();
        }

        private synchronized void end() {
            if (!over) {
                over = true;
                running.ifPresent(UserCommand::end);
            }
        }

        void awaitStart() {
            try {
                if (!started.await(LAST_START.toMillis(), TimeUnit.MILLISECONDS)) {
                    LOG.warn("callback {} could not be started before the end", arguments);
                }
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }
    }
}

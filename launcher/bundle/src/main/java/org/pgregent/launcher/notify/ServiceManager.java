package org.pgregent.launcher.notify;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The service manager that started this process and wants to know how far it is; none if {@code NOTIFY_SOCKET} is not set.
 *
 * @see <a href="https://www.freedesktop.org/software/systemd/man/latest/sd_notify.html">sd_notify</a>
 */
public final class ServiceManager implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(ServiceManager.class);
    private static final String VARIABLE = "NOTIFY_SOCKET";
    private static final int PATIENCE_SECONDS = 2;

    private final Optional<String> address;

    /** One thread, so that the messages keep their order; and none of the agent's, for it may take a moment to load the library. */
    private final ExecutorService teller = Executors.newSingleThreadExecutor(task -> {
        Thread thread = new Thread(task, "service-manager");
        thread.setDaemon(true);
        return thread;
    });

    private boolean stopping;

    /** Of its thread alone. */
    private boolean complained;

    private ServiceManager(Optional<String> address) {
        this.address = address;
    }

    public static ServiceManager of(Map<String, String> environment) {
        return new ServiceManager(Optional.ofNullable(environment.get(VARIABLE)).filter(text -> !text.isBlank()));
    }

    /** It does its work, or does so again. */
    public synchronized void ready() {
        if (!stopping) {
            tell("READY=1");
        }
    }

    /** It reads its configuration; {@link #ready} follows. */
    public synchronized void reloading() {
        if (!stopping) {
            // The JVM's nanoTime is CLOCK_MONOTONIC, which is what is wanted here.
            tell("RELOADING=1\nMONOTONIC_USEC=" + System.nanoTime() / 1000);
        }
    }

    public synchronized void stopping() {
        if (!stopping) {
            stopping = true;
            tell("STOPPING=1");
        }
    }

    private void tell(String message) {
        address.ifPresent(socket -> teller.execute(() -> {
            try {
                send(socket, message);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            } catch (IOException e) {
                LOG.warn(
                        "the service manager could not be told {}: {}",
                        message.lines().findFirst().orElse(""),
                        e.toString());
            }
        }));
    }

    /** What Java needs for it has to be unpacked to where programs may run from, and not every machine has such a place. */
    private void send(String socket, String message) throws IOException, InterruptedException {
        try {
            UnixDatagram.send(socket, message);
        } catch (LinkageError e) {
            if (!complained) {
                LOG.warn(
                        "notifying systemd by systemd-notify, which works only if the unit has NotifyAccess=all;"
                                + " -Djna.tmpdir=FOLDER names a folder for the native library that notifies it directly: {}",
                        e.toString());
                complained = true;
            }
            List<String> command = new ArrayList<>(List.of("systemd-notify"));
            command.addAll(message.lines().toList());
            new ProcessBuilder(command)
                    .redirectErrorStream(true)
                    .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                    .start()
                    // In their order.
                    .waitFor(PATIENCE_SECONDS, TimeUnit.SECONDS);
        }
    }

    /** Sends what is left. */
    @Override
    public void close() {
        teller.shutdown();
        try {
            if (!teller.awaitTermination(PATIENCE_SECONDS, TimeUnit.SECONDS)) {
                LOG.warn("the service manager does not listen at {}", address.orElse(""));
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}

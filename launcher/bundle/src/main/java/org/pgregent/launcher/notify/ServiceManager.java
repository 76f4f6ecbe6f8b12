package org.pgregent.launcher.notify;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.pgregent.host.Deadline;
import org.pgregent.host.Subprocess;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Reports this process's state to systemd with sd_notify. Does nothing if {@code NOTIFY_SOCKET} is not set. */
public final class ServiceManager implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(ServiceManager.class);
    private static final String VARIABLE = "NOTIFY_SOCKET";
    private static final int TIMEOUT_SECONDS = 2;

    private final Optional<String> address;

    /** The thread that sends sd_notify messages, so that the slow loading of JNA does not delay the agent. */
    private final ExecutorService sender = Executors.newSingleThreadExecutor(task -> {
        Thread thread = new Thread(task, "service-manager");
        thread.setDaemon(true);
        return thread;
    });

    private boolean stopping;

    /** Accessed only by the sending thread. */
    private boolean fallbackLogged;

    private ServiceManager(Optional<String> address) {
        this.address = address;
    }

    public static ServiceManager of(Map<String, String> environment) {
        return new ServiceManager(Optional.ofNullable(environment.get(VARIABLE)).filter(text -> !text.isBlank()));
    }

    /** Reports that startup or a reload has finished. */
    public synchronized void ready() {
        if (!stopping) {
            sendAsync("READY=1");
        }
    }

    /** Reports that a reload has started. The caller must call {@link #ready} afterwards. */
    public synchronized void reloading() {
        if (!stopping) {
            // The JVM's nanoTime is CLOCK_MONOTONIC, which sd_notify requires for MONOTONIC_USEC.
            sendAsync("RELOADING=1\nMONOTONIC_USEC=" + System.nanoTime() / 1000);
        }
    }

    public synchronized void stopping() {
        if (!stopping) {
            stopping = true;
            sendAsync("STOPPING=1");
        }
    }

    private void sendAsync(String message) {
        address.ifPresent(socket -> sender.execute(() -> {
            try {
                send(socket, message);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            } catch (IOException e) {
                LOG.warn(
                        "Could not send {} to the service manager: {}",
                        message.lines().findFirst().orElse(""),
                        e.toString());
            }
        }));
    }

    /** Sends the message through JNA, or with the systemd-notify program if JNA's native library fails to load. */
    private void send(String socket, String message) throws IOException, InterruptedException {
        try {
            UnixDatagram.send(socket, message);
        } catch (LinkageError e) {
            if (!fallbackLogged) {
                LOG.warn(
                        "Could not load JNA's native library;"
                                + " using systemd-notify, which needs NotifyAccess=all in the unit."
                                + " To avoid this, set -Djna.tmpdir to a writable directory without noexec: {}",
                        e.toString());
                fallbackLogged = true;
            }
            List<String> command = new ArrayList<>(List.of("systemd-notify"));
            command.addAll(message.lines().toList());
            // Wait for the command, so that the messages stay in order.
            new Subprocess(command)
                    .environment(Map.of("NOTIFY_SOCKET", socket))
                    .run(Deadline.in(Duration.ofSeconds(TIMEOUT_SECONDS)));
        }
    }

    @Override
    public void close() {
        sender.shutdown();
        try {
            if (!sender.awaitTermination(TIMEOUT_SECONDS, TimeUnit.SECONDS)) {
                LOG.warn("Timed out notifying the service manager at {}; exiting anyway", address.orElse(""));
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}

package org.pgregent.pg;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import org.pgregent.host.Deadline;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The FIFOs between the agent and the guard. Both open them read-write, which does not block on Linux (fifo(7)). */
final class GuardPipe implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(GuardPipe.class);

    /** Keeps the 64 KiB FIFO from filling up with unanswered commands, which would block the agent's writes. */
    private static final int UNANSWERED_LIMIT = 100;

    /** The guard counts as hung if a command stays unanswered for this long. */
    private static final Duration STUCK = Duration.ofSeconds(1);

    private static final Duration POLL_INTERVAL = Duration.ofMillis(20);
    private static final String CLOSED = "closed";

    /**
     * A reply from the guard process. The meaning of {@code detail}, the optional fourth field, depends on the command.
     */
    record Answer(boolean accepted, Optional<Long> deadlineMillis, Optional<String> detail) {}

    private final RandomAccessFile commands;
    private final RandomAccessFile answers;
    private final Object lock = new Object();
    // Command numbers start from the clock, so that late replies to the previous agent, still in the FIFO, never match.
    private long number = System.nanoTime() & Long.MAX_VALUE >> 1;
    private int unanswered;
    private long sentNanos;
    private Answer answer;

    GuardPipe(Path directory) throws IOException {
        for (String name : new String[] {"commands", "answers"}) {
            // Check that the FIFO exists, because opening a missing one for writing would create a regular file.
            if (!Files.exists(directory.resolve(name)) || Files.isRegularFile(directory.resolve(name))) {
                throw new IOException(directory.resolve(name) + " is not a FIFO");
            }
        }
        commands = new RandomAccessFile(directory.resolve("commands").toFile(), "rw");
        answers = new RandomAccessFile(directory.resolve("answers").toFile(), "rw");
        Thread reader = new Thread(this::read, "guard-answers");
        reader.setDaemon(true);
        reader.start();
    }

    boolean isStuck() {
        synchronized (lock) {
            return unanswered > 0 && System.nanoTime() - sentNanos > STUCK.toNanos();
        }
    }

    /** Sends a command and waits for the reply with the same number. Returns empty on timeout or if the guard dies. */
    Optional<Answer> request(String verb, String arguments, Deadline deadline, BooleanSupplier isAlive)
            throws IOException, InterruptedException {
        synchronized (lock) {
            if (unanswered >= UNANSWERED_LIMIT) {
                return Optional.empty();
            }
            number++;
            if (unanswered++ == 0) {
                sentNanos = System.nanoTime();
            }
            answer = null;
            commands.write((verb + " " + number + arguments + "\n").getBytes(StandardCharsets.US_ASCII));
            while (answer == null && !deadline.hasPassed() && isAlive.getAsBoolean()) {
                lock.wait(Math.max(
                        1, Math.min(POLL_INTERVAL.toMillis(), deadline.left().toMillis())));
            }
            return Optional.ofNullable(answer);
        }
    }

    private void read() {
        byte[] buffer = new byte[4096];
        StringBuilder text = new StringBuilder();
        try (answers) {
            while (true) {
                int length = answers.read(buffer);
                if (length < 0) {
                    return;
                }
                text.append(new String(buffer, 0, length, StandardCharsets.US_ASCII));
                for (int end = text.indexOf("\n"); end >= 0; end = text.indexOf("\n")) {
                    String line = text.substring(0, end);
                    text.delete(0, end + 1);
                    if (line.equals(CLOSED)) {
                        return;
                    }
                    handleReply(line);
                }
            }
        } catch (IOException e) {
            LOG.warn("Cannot read replies from the guard process", e);
        }
    }

    private void handleReply(String line) {
        String[] parts = line.split(" ");
        if (parts.length != 3 && parts.length != 4) {
            LOG.warn("Ignoring an unexpected reply from the guard process: '{}'", line);
            return;
        }
        synchronized (lock) {
            if (parts[1].equals(Long.toString(number))) {
                unanswered = 0;
                answer = new Answer(
                        parts[0].equals("ok"),
                        parts[2].equals("none") ? Optional.empty() : Optional.of(Long.parseLong(parts[2])),
                        parts.length == 4 ? Optional.of(parts[3]) : Optional.empty());
                lock.notifyAll();
            }
        }
    }

    /** Closes the FIFOs. Writes a sentinel line first, because only data can wake the blocked reader thread. */
    @Override
    public void close() {
        try (commands) {
            answers.write((CLOSED + "\n").getBytes(StandardCharsets.US_ASCII));
        } catch (IOException e) {
            LOG.debug("Cannot close the FIFOs of the guard process", e);
        }
    }
}

package org.pgregent.operations.dispatch;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Predicate;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.OperationKind;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.Problem.Reason;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.host.StateEntry;
import org.pgregent.host.net.OwnThreads;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs this agent's operations, and remembers the recent ones across a restart. Each is recorded before its work
 * begins, so that a repeated request finds it. Thread-safe; only {@link #stopAndWait} and {@link #close} block.
 */
public final class OperationRegistry implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(OperationRegistry.class);

    /**
     * How many ended operations are remembered. The limit is per kind, so that frequent kinds do not displace rare
     * ones.
     */
    static final int KEPT_OF_EACH_KIND = 10;

    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(30);
    private static final Duration DISK_TIMEOUT = Duration.ofSeconds(5);

    /**
     * An operation as it is stored on disk.
     *
     * @param otherIds the IDs of later requests that joined the operation while it was running
     */
    record Saved(OperationStatus status, List<String> otherIds) {}

    record History(Map<String, Saved> operations) {}

    static final StoredFormat<History> FORMAT = new StoredFormat<>(History.class, 1);

    private final String member;
    private final Path file;
    private final Audit audit;
    private final Lock fileLock = new ReentrantLock();
    private final List<LocalOperation> operations = new CopyOnWriteArrayList<>();
    private final List<Saved> toContinue = new ArrayList<>();
    private volatile boolean closed;

    public OperationRegistry(NodeName member, Path stateDir, Audit audit) {
        this.audit = audit;
        this.member = member.value();
        this.file = StateEntry.OPERATIONS.in(stateDir);
        try {
            for (Saved saved :
                    FORMAT.read(file).map(History::operations).orElse(Map.of()).values()) {
                load(saved);
            }
        } catch (IOException e) {
            LOG.warn("The history of earlier operations is lost, because {} cannot be read: {}", file, e.getMessage());
        }
    }

    private void load(Saved saved) {
        boolean interrupted = saved.status().isRunning();
        if (interrupted && saved.status().kind() == OperationKind.AGENT_RESTART) {
            toContinue.add(saved);
            return;
        }
        LocalOperation earlier = new LocalOperation(saved);
        operations.add(earlier);
        if (interrupted) {
            earlier.abandon();
            audit.operation(earlier.status(), Optional.empty());
        }
    }

    /**
     * Continues the restart of the agents, if the previous agent was running one. No other operation survives its
     * agent.
     */
    public synchronized void continueAgentRestart(OperationBody body) {
        for (Saved saved : toContinue) {
            LocalOperation operation = new LocalOperation(saved);
            operations.add(operation);
            run(operation, body);
        }
        toContinue.clear();
    }

    void requireOpen() throws RefusedException {
        if (closed) {
            throw new RefusedException(Reason.UNAVAILABLE, "the agent of " + member + " is shutting down");
        }
    }

    /**
     * Starts an operation. If one already has the request's ID, or is running for an equal request, that operation is
     * returned instead.
     */
    public OperationStatus start(OperationKind kind, Origin origin, OperationBody body) throws AdminException {
        return start(kind, origin, origin::asksTheSameAs, body);
    }

    /** Starts the work, unless any operation of this kind is running, which then serves this request too. */
    public OperationStatus startOrJoin(OperationKind kind, Origin origin, OperationBody body) throws AdminException {
        return start(kind, origin, running -> true, body);
    }

    private synchronized OperationStatus start(
            OperationKind kind, Origin origin, Predicate<Origin> fits, OperationBody body) throws AdminException {
        requireOpen();
        Optional<OperationStatus> earlier = origin.id().flatMap(this::find);
        if (earlier.isPresent()) {
            return origin.repeating(earlier.get());
        }
        List<LocalOperation> running = running(Set.of(kind));
        for (LocalOperation other : running) {
            if (other.join(origin, fits)) {
                return other.status();
            }
        }
        Exclusions.requireFree(kind, list());
        if (running.size() >= KEPT_OF_EACH_KIND) {
            throw new RefusedException(
                    Reason.BUSY, member + " is running too many such operations: see 'regentctl operations'");
        }
        forgetOldest(kind);
        LocalOperation operation = new LocalOperation(member, kind, origin);
        operations.add(operation);
        audit.operation(operation.status(), origin.caller());
        run(operation, body);
        return operation.status();
    }

    private void run(LocalOperation operation, OperationBody body) {
        OwnThreads.start("operation", () -> {
            saveUnlessDiskHangs();
            operation.run(body);
            // The next agent reports an operation that the shutdown has interrupted.
            if (!closed) {
                audit.operation(operation.status(), Optional.empty());
            }
            save();
        });
    }

    private void forgetOldest(OperationKind kind) {
        List<LocalOperation> ended = operations.stream()
                .filter(each -> each.status().kind() == kind && !each.status().isRunning())
                .toList();
        if (ended.size() >= KEPT_OF_EACH_KIND) {
            operations.remove(ended.get(0));
        }
    }

    /**
     * Saves the operations, but waits at most {@link #DISK_TIMEOUT}. A hanging disk must not delay a failover, which
     * might then begin long after its caller has given up.
     */
    private void saveUnlessDiskHangs() {
        CompletableFuture.runAsync(this::save, OwnThreads.named("operation-record"))
                .completeOnTimeout(null, DISK_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)
                .join();
    }

    /** A failure is only logged, because a full disk must not prevent the operation that frees it. */
    private void save() {
        fileLock.lock();
        try {
            // Do not write after close(): a restarted agent may already be using the file.
            if (closed) {
                return;
            }
            Map<String, Saved> all = new LinkedHashMap<>();
            operations.stream()
                    .map(LocalOperation::saved)
                    .forEach(saved -> all.put(saved.status().id(), saved));
            FORMAT.write(file, new History(all));
        } catch (IOException e) {
            LOG.warn("Cannot save the latest operations, so an agent restart would forget them: {}", e.toString());
        } finally {
            fileLock.unlock();
        }
    }

    /** Returns the operations, the oldest first. */
    public List<OperationStatus> list() {
        return operations.stream().map(LocalOperation::status).toList();
    }

    public Optional<OperationStatus> find(String id) {
        return named(id).map(LocalOperation::status);
    }

    public Optional<OperationStatus> latest(OperationKind kind) {
        return list().stream().filter(each -> each.kind() == kind).reduce((earlier, later) -> later);
    }

    public boolean isRunning(Set<OperationKind> kinds) {
        return !running(kinds).isEmpty();
    }

    OperationStatus cancel(String id) throws RefusedException {
        LocalOperation operation =
                named(id).orElseThrow(() -> new RefusedException(Reason.NOT_FOUND, member + " has no operation " + id));
        operation.cancel();
        return operation.status();
    }

    /** Cancels the running operations of these kinds on the agent's initiative, even after their point of no return. */
    public void stop(Set<OperationKind> kinds, String why) {
        running(kinds).forEach(operation -> operation.stop(operation.cancellation(why)));
    }

    public void stopAndWait(Set<OperationKind> kinds, String why) throws PostgresException, InterruptedException {
        for (LocalOperation operation : running(kinds)) {
            operation.stop(operation.cancellation(why));
            if (!operation.awaitEnd(Deadline.in(STOP_TIMEOUT))) {
                throw new PostgresException("the " + operation.status().kind().description() + " on " + member
                        + " is canceled, but has not ended yet: try again later");
            }
        }
    }

    private List<LocalOperation> running(Set<OperationKind> kinds) {
        return operations.stream()
                .filter(each -> each.status().isRunning()
                        && kinds.contains(each.status().kind()))
                .toList();
    }

    private Optional<LocalOperation> named(String id) {
        return operations.stream().filter(each -> each.hasId(id)).findFirst();
    }

    /**
     * Stops the running operations. If the history file is being written, this first waits up to {@link #DISK_TIMEOUT}
     * for that write.
     */
    @Override
    public void close() {
        closed = true;
        try {
            if (fileLock.tryLock(DISK_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)) {
                fileLock.unlock();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        running(Set.of(OperationKind.values())).forEach(operation -> operation.stop(operation.interruption()));
    }
}

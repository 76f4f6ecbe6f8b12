package org.pgregent.core.agent;

import java.util.List;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.pgregent.core.model.NodeRequest;
import org.pgregent.core.model.NodeRequest.Submitted;

/** Holds operator requests, such as restart and reinit, until they are answered or withdrawn. Thread-safe. */
public final class PendingRequests {

    public record Answer(boolean done, String text) {}

    private record Open(NodeRequest request, Consumer<Answer> callback) {}

    private final Runnable waker;
    private final TreeMap<Long, Open> open = new TreeMap<>();
    private long count;

    PendingRequests(Runnable waker) {
        this.waker = waker;
    }

    /** Returns the request's id. The HA loop thread calls the callback once; it must be quick and must not throw. */
    public long submit(NodeRequest request, Consumer<Answer> callback) {
        long id;
        synchronized (open) {
            id = ++count;
            open.put(id, new Open(request, callback));
        }
        waker.run();
        return id;
    }

    /** Removes a request whose caller no longer waits. An operation that has already started continues. */
    public void withdraw(long id) {
        synchronized (open) {
            open.remove(id);
        }
    }

    List<Submitted> view() {
        synchronized (open) {
            return open.entrySet().stream()
                    .map(e -> new Submitted(e.getKey(), e.getValue().request()))
                    .toList();
        }
    }

    void answer(long id, Answer answer) {
        Open answered;
        synchronized (open) {
            answered = open.remove(id);
        }
        if (answered != null) {
            answered.callback().accept(answer);
        }
    }
}

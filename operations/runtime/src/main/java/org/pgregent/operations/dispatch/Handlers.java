package org.pgregent.operations.dispatch;

import java.io.IOException;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.FailedException;
import org.pgregent.admin.model.Problem.Reason;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.protocol.Call;
import org.pgregent.admin.protocol.Endpoint;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.process.DataDirectory;

/** The code that answers each endpoint on this agent. Thread-safe. */
public final class Handlers {
    public interface Handler<Q extends Record, R extends Record> {
        R handle(Call<Q> call) throws AdminException, PostgresException, IOException, InterruptedException;
    }

    private final Map<Endpoint<?, ?>, Handler<Record, Record>> handlers = new ConcurrentHashMap<>();

    public <Q extends Record, R extends Record> void on(Endpoint<Q, R> endpoint, Handler<Q, R> handler) {
        handlers.put(
                endpoint, call -> handler.handle(call.with(endpoint.request().cast(call.request()))));
    }

    public Set<Endpoint<?, ?>> endpoints() {
        return Set.copyOf(handlers.keySet());
    }

    /**
     * Answers a request whose caller has been authorized. The call blocks, but handlers run long work in the
     * background, as an operation.
     */
    public <Q extends Record, R extends Record> R call(Endpoint<Q, R> endpoint, Call<Q> call)
            throws AdminException, InterruptedException {
        Handler<Record, Record> handler = handlers.get(endpoint);
        if (handler == null) {
            throw new RefusedException(Reason.UNSUPPORTED, "this agent does not serve " + endpoint.path());
        }
        try {
            return endpoint.response().cast(handler.handle(call.<Record>with(call.request())));
        } catch (PostgresException e) {
            throw failure(endpoint, String.valueOf(e.getMessage()));
        } catch (IOException e) {
            throw failure(endpoint, DataDirectory.reason(e));
        }
    }

    /**
     * If the endpoint starts an operation, the error is reported as a refusal: the operation has not started, so
     * nothing was changed.
     */
    private static AdminException failure(Endpoint<?, ?> endpoint, String message) {
        return endpoint.startsOperation() ? new RefusedException(message) : new FailedException(message);
    }
}

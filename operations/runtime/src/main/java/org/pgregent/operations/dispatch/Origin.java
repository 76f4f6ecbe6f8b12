package org.pgregent.operations.dispatch;

import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.protocol.ApiJson;
import org.pgregent.admin.protocol.Call;
import org.pgregent.admin.protocol.Endpoint;
import org.pgregent.admin.protocol.Endpoint.Empty;

/**
 * The request that starts an operation.
 *
 * @param action the path of its endpoint
 */
public record Origin(Optional<String> id, String action, Record request, Optional<String> caller) {
    /** The agent has started the work by itself. */
    public static final Origin AGENT = new Origin(Optional.empty(), "", new Empty(), Optional.empty());

    public static Origin of(Endpoint<?, ?> endpoint, Call<?> call) {
        return new Origin(call.id(), endpoint.path(), call.request(), call.caller());
    }

    /** Returns the origin of work that the agent has scheduled, and that a request to this endpoint may join. */
    public static Origin scheduled(Endpoint<?, ?> endpoint) {
        return new Origin(Optional.empty(), endpoint.path(), new Empty(), Optional.empty());
    }

    boolean asksTheSameAs(Origin other) {
        return action.equals(other.action) && request.equals(other.request);
    }

    Map<String, Object> fields() {
        Map<String, Object> fields = new TreeMap<>(ApiJson.fields(request));
        if (!action.isEmpty()) {
            fields.put("action", action);
        }
        return fields;
    }

    /**
     * Returns {@code earlier}, the operation that already has this request's ID, if this request is a repetition.
     * Throws if the ID was used for a different request.
     */
    OperationStatus repeating(OperationStatus earlier) throws RefusedException {
        boolean hasJoinedIt = !id.equals(Optional.of(earlier.id()));
        boolean isSameAction = action.equals(earlier.request().get("action"));
        if (hasJoinedIt ? isSameAction : earlier.request().equals(fields())) {
            return earlier;
        }
        throw new RefusedException("the ID " + id.orElse(earlier.id()) + " belongs to another request, a "
                + earlier.kind().description() + ": use a new ID");
    }
}

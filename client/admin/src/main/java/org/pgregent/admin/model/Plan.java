package org.pgregent.admin.model;

import java.time.Instant;
import java.util.List;

/**
 * What a destructive operation would do. Nothing happens until the plan is confirmed.
 *
 * @param kind the operation that the confirmation starts
 * @param losses what will be lost
 * @param notes what else the operator should know
 * @param expires when the plan becomes invalid. A restart of the agent that made the plan also invalidates it
 */
public record Plan(
        OperationKind kind,
        String summary,
        List<Loss> losses,
        List<String> notes,
        Instant expires,
        Confirmation confirmation)
        implements Result {
    public boolean loses(Loss.Kind what) {
        return losses.stream().anyMatch(loss -> loss.kind() == what);
    }
}

package org.pgregent.operations.dispatch;

import java.io.IOException;
import java.util.List;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.Loss;
import org.pgregent.admin.model.OperationKind;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.Problem.Reason;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.port.PostgresException;

/**
 * The plan of a destructive operation, before {@link Plans} gives it an ID and an expiry time.
 *
 * @param target see {@link Confirmation#target}
 */
public record Draft(
        OperationKind kind, String target, String summary, List<Loss> losses, List<String> notes, Execution execution) {
    public interface Execution {
        /** Starts the operation. It must refuse if the plan that the operator has seen is no longer accurate. */
        OperationStatus start(ClusterView now, Origin confirmation)
                throws AdminException, PostgresException, IOException, InterruptedException;
    }

    public static RefusedException stale(String change) {
        return new RefusedException(
                Reason.STALE_PLAN, change + " since the plan was made: repeat the request. Nothing was changed");
    }
}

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
 * A plan as its planner has made it.
 *
 * @param target see {@link Confirmation#target}
 */
public record Draft(
        OperationKind kind, String target, String summary, List<Loss> losses, List<String> notes, Execution execution) {
    public interface Execution {
        /** Starts the operation. It must refuse if anything has changed that the plan has told the operator. */
        OperationStatus start(ClusterView now, Origin confirmation)
                throws AdminException, PostgresException, IOException, InterruptedException;
    }

    public static RefusedException stale(String change) {
        return new RefusedException(
                Reason.STALE_PLAN, change + " since the plan was made: repeat the request. Nothing was changed");
    }
}

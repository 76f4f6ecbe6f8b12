package org.pgregent.operations.dispatch;

import java.io.IOException;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.Result;
import org.pgregent.core.port.PostgresException;

/** The work of an operation. It runs on a thread of its own, and is canceled by an interrupt. */
public interface OperationBody {
    /** A {@link RefusedException} before the point of no return tells the caller that nothing was changed. */
    Result run(Progress progress) throws AdminException, PostgresException, IOException, InterruptedException;
}

package org.pgregent.operations.dispatch;

import java.time.Duration;
import java.util.Optional;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.Versioned;

/** Records who has done what. No method waits for I/O. */
public interface Audit {
    /** Records the beginning or the end of an operation. */
    void operation(OperationStatus status, Optional<String> caller);

    /** Records a request to one of Patroni's endpoints, such as "POST /restart", which is not an operation. */
    void request(String request, int httpStatus, Duration took, String caller);

    void configChange(DynamicConfig before, Versioned<DynamicConfig> after, Optional<String> caller);

    /** @param what a noun, such as "log of PostgreSQL" */
    void access(String what, Optional<String> caller);
}

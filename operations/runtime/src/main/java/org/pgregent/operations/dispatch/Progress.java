package org.pgregent.operations.dispatch;

import java.util.Optional;
import java.util.function.Consumer;

/** Receives the steps of a running operation. Any thread may report one. */
public interface Progress extends Consumer<String> {
    /** Makes the agent refuse to cancel the operation from now on. Throws if it has been canceled already. */
    void pointOfNoReturn() throws InterruptedException;

    /** Returns who has requested the operation. */
    Optional<String> caller();
}

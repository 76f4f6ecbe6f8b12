package org.pgregent.launcher.ctl;

import org.pgregent.core.model.NumberKey;

/** How often members look at what changed. */
final class LoopWait {

    private LoopWait() {}

    /** In seconds. */
    static long of(Cluster cluster) throws CtlException {
        return cluster.config()
                .map(config -> NumberKey.LOOP_WAIT.in(config.document()))
                .orElse(NumberKey.LOOP_WAIT.fallback());
    }
}

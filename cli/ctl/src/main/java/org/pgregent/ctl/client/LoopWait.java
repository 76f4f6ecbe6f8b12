package org.pgregent.ctl.client;

import org.pgregent.core.model.NumberKey;

/** Reads {@code loop_wait}, in seconds, from the dynamic configuration. */
public final class LoopWait {

    private LoopWait() {}

    public static long of(Cluster cluster) throws CtlException {
        return cluster.config()
                .map(config -> NumberKey.LOOP_WAIT.in(config.document()))
                .orElse(NumberKey.LOOP_WAIT.fallback());
    }
}

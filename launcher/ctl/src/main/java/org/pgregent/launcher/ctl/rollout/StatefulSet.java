package org.pgregent.launcher.ctl.rollout;

import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.pgregent.launcher.ctl.client.CtlException;

/** The Kubernetes StatefulSet of one cluster. A pod and its member have the same name. Every method may block. */
public interface StatefulSet {

    /**
     * @param outdated whether the pod was created from an older template and is not being deleted
     * @param ready whether the pod exists, passes its readiness probe, and is not being deleted
     */
    record Pod(String name, boolean outdated, boolean ready) {}

    record Members(Optional<String> leader, Set<String> streaming, boolean paused) {}

    /** A failed switchover. It is not retried, because each attempt may interrupt writes. */
    final class SwitchoverFailed extends CtlException {
        private static final long serialVersionUID = 1L;

        SwitchoverFailed(String answer) {
            super(answer + ". Read the leader's log, then run this command again");
        }
    }

    /** Returns an entry for each pod that the StatefulSet should have, sorted by ordinal. */
    List<Pod> pods() throws CtlException;

    /** Returns the state of the cluster's members, queried from inside the given pod. */
    Members members(String pod) throws CtlException;

    /** Deletes the pod without waiting for it to terminate. */
    void delete(String pod) throws CtlException;

    /**
     * Switches over to a candidate that the agents choose. Throws {@link SwitchoverFailed} if the switchover started
     * but failed, and a plain CtlException if the pod is not the leader or the request is refused.
     */
    void switchOver(String leader) throws CtlException;
}

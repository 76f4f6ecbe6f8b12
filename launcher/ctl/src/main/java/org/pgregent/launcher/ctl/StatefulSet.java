package org.pgregent.launcher.ctl;

import java.util.List;
import java.util.Optional;
import java.util.Set;

/** The pods of one cluster in Kubernetes. A pod and its member have the same name. Every method may block. */
interface StatefulSet {

    /**
     * @param outdated it was made from an older template, and is not being deleted
     * @param ready it exists, passes its readiness probe, and is not being deleted
     */
    record Pod(String name, boolean outdated, boolean ready) {}

    /** @param streaming the replicas that stream */
    record Members(Optional<String> leader, Set<String> streaming, boolean paused) {}

    /** Not tried again, because each try may interrupt the writes. */
    final class SwitchoverFailed extends CtlException {
        private static final long serialVersionUID = 1L;

        SwitchoverFailed(String answer) {
            super(answer + ". Read the leader's log, then run this command again");
        }
    }

    /** One for each pod that the StatefulSet should have, by number. */
    List<Pod> pods() throws CtlException;

    /** The cluster as it is seen from this pod. */
    Members members(String pod) throws CtlException;

    /** Returns before the pod has ended. */
    void delete(String pod) throws CtlException;

    /**
     * Lets the agents choose the next leader. Throws if this pod does not lead, or if they refuse.
     *
     * @throws SwitchoverFailed if they began and did not succeed
     */
    void switchOver(String leader) throws CtlException;
}

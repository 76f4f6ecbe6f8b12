package org.pgregent.launcher.ctl.rollout;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.pgregent.launcher.ctl.client.CtlException;
import org.pgregent.launcher.ctl.console.Terminal;
import org.pgregent.launcher.ctl.rollout.StatefulSet.Members;
import org.pgregent.launcher.ctl.rollout.StatefulSet.Pod;

/** Replaces outdated pods, the leader's pod last. Each step rereads the cluster state, in case of a failover. */
public final class Rollout {

    private final StatefulSet set;
    private final Terminal terminal;
    private long lastStep = System.nanoTime();

    public Rollout(StatefulSet set, Terminal terminal) {
        this.set = set;
        this.terminal = terminal;
    }

    /** Returns when all pods are up to date and healthy. Throws if no step succeeds within the timeout. */
    public void run(Duration timeout, Duration pollInterval) throws CtlException {
        String lastReason = "";
        while (true) {
            try {
                if (!step()) {
                    return;
                }
            } catch (StatefulSet.SwitchoverFailed | CtlException.Aborted e) {
                throw e;
            } catch (CtlException obstacle) {
                String reason = String.valueOf(obstacle.getMessage());
                if (System.nanoTime() - lastStep >= timeout.toNanos()) {
                    throw new CtlException("no progress in " + timeout.toSeconds() + " s: " + reason
                            + ". Fix the cause, then run this command again");
                }
                if (!reason.equals(lastReason)) {
                    terminal.println("  waiting: " + reason);
                }
                lastReason = reason;
            }
            terminal.sleep(pollInterval);
        }
    }

    /** Replaces one pod or switches over. Returns false if the rollout is complete; throws if the step has to wait. */
    private boolean step() throws CtlException {
        List<Pod> pods = set.pods();
        List<Pod> starting =
                pods.stream().filter(pod -> !pod.outdated() && !pod.ready()).toList();
        requireNone(starting, "not ready");
        Pod readyPod =
                pods.stream().filter(Pod::ready).findFirst().orElseThrow(() -> new CtlException("no pod is ready"));
        Members members = set.members(readyPod.name());
        if (members.paused()) {
            throw new CtlException("the cluster is paused, so a new pod would not start PostgreSQL");
        }
        String leader = members.leader().orElseThrow(() -> new CtlException("the cluster has no running leader"));
        List<Pod> unhealthy = pods.stream()
                .filter(pod -> !pod.ready()
                        || !(pod.name().equals(leader) || members.streaming().contains(pod.name())))
                .toList();
        // While any pod is unhealthy, replace only unhealthy standbys; the new template may fix them.
        Optional<Pod> next = (unhealthy.isEmpty() ? pods : unhealthy)
                .stream()
                        .filter(pod -> pod.outdated() && !pod.name().equals(leader))
                        .findFirst();
        if (next.isPresent()) {
            set.delete(next.get().name());
            terminal.println("Replacing " + next.get().name());
        } else {
            requireNone(unhealthy, "not ready or not streaming");
            if (pods.stream().noneMatch(Pod::outdated)) {
                terminal.println("All pods are up to date; the leader is " + leader);
                return false;
            }
            set.switchOver(leader);
            terminal.println("Switched over from " + leader);
        }
        lastStep = System.nanoTime();
        return true;
    }

    private static void requireNone(List<Pod> pods, String state) throws CtlException {
        if (!pods.isEmpty()) {
            throw new CtlException(pods.get(0).name() + " is " + state);
        }
    }
}

package org.pgregent.launcher.ctl;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.pgregent.launcher.ctl.StatefulSet.Members;
import org.pgregent.launcher.ctl.StatefulSet.Pod;

/** Replaces outdated pods, the leader's last. Each step is chosen from a new look, so a failover meanwhile does no harm. */
final class Rollout {

    private final StatefulSet set;
    private final Terminal terminal;
    private long lastStep = System.nanoTime();

    Rollout(StatefulSet set, Terminal terminal) {
        this.set = set;
        this.terminal = terminal;
    }

    /** Returns when all pods are up to date and healthy. Throws if no step was possible for {@code patience}. */
    void run(Duration patience, Duration betweenLooks) throws CtlException {
        String said = "";
        while (true) {
            try {
                if (!step()) {
                    return;
                }
            } catch (StatefulSet.SwitchoverFailed | CtlException.Aborted e) {
                throw e;
            } catch (CtlException obstacle) {
                String why = String.valueOf(obstacle.getMessage());
                if (System.nanoTime() - lastStep >= patience.toNanos()) {
                    throw new CtlException("no progress in " + patience.toSeconds() + " s: " + why
                            + ". Correct that, then run this command again");
                }
                if (!why.equals(said)) {
                    terminal.say("  waiting: " + why);
                }
                said = why;
            }
            terminal.pause(betweenLooks);
        }
    }

    /** Returns false if nothing is left to do. Throws if the next step has to wait. */
    private boolean step() throws CtlException {
        List<Pod> pods = set.pods();
        List<Pod> starting =
                pods.stream().filter(pod -> !pod.outdated() && !pod.ready()).toList();
        requireNone(starting, "not ready");
        Pod asked = pods.stream().filter(Pod::ready).findFirst().orElseThrow(() -> new CtlException("no pod is ready"));
        Members members = set.members(asked.name());
        if (members.paused()) {
            throw new CtlException("the cluster is paused, so a new pod would not start PostgreSQL");
        }
        String leader = members.leader().orElseThrow(() -> new CtlException("the cluster has no running leader"));
        List<Pod> unhealthy = pods.stream()
                .filter(pod -> !pod.ready()
                        || !(pod.name().equals(leader) || members.streaming().contains(pod.name())))
                .toList();
        // An unhealthy replica goes first, because the new template may be its repair. Healthy ones wait for it.
        Optional<Pod> next = (unhealthy.isEmpty() ? pods : unhealthy)
                .stream()
                        .filter(pod -> pod.outdated() && !pod.name().equals(leader))
                        .findFirst();
        if (next.isPresent()) {
            set.delete(next.get().name());
            terminal.say("Replacing " + next.get().name());
        } else {
            requireNone(unhealthy, "not ready or not streaming");
            if (pods.stream().noneMatch(Pod::outdated)) {
                terminal.say("All pods are up to date, and " + leader + " leads");
                return false;
            }
            set.switchOver(leader);
            terminal.say("Switched over from " + leader);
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

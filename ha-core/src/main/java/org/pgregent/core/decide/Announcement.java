package org.pgregent.core.decide;

import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.Role;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.Tags;

/**
 * What a node says in its member key beyond the state of PostgreSQL. The other members' elections rely on it.
 *
 * @param role the role that a leader has or is about to have, if PostgreSQL does not report it
 */
public record Announcement(Optional<Role> role, Tags tags, Map<String, Object> fields) {

    /**
     * Returns the announcement after a decision was carried out.
     *
     * @param node the node's state after the action
     * @param done whether the action succeeded
     */
    public static Announcement after(Decision decision, boolean done, NodeView node, Settings settings) {
        Memory memory = decision.memory();
        Tags tags = memory.standby().isUnfit() || memory.slots().staysAsynchronous()
                ? node.tags().withNoSync()
                : node.tags();
        // A service manager restarts an agent that refuses to run again and again, which keeps its member key alive.
        // The tag keeps an election from waiting for this member to start.
        boolean refusesToRun = decision.action() instanceof Action.Exit exit && exit.exitCode() != 0;
        Map<String, Object> fields = new TreeMap<>();
        if (!memory.slots().ready().isEmpty()) {
            fields.put(MemberView.READY_SLOTS, memory.slots().ready());
        }
        if (node.clients().poolers().isPresent()) {
            memory.drain().held().ifPresent(version -> fields.put(MemberView.SEES_DRAIN, version));
        }
        if (memory.recovery().keepsCommits()) {
            fields.put(MemberView.KEEPS_COMMITS, true);
        }
        return new Announcement(
                leads(decision, done) ? roleOfLeader(memory, node, settings) : Optional.empty(),
                refusesToRun ? tags.withNoFailover() : tags,
                fields);
    }

    private static boolean leads(Decision decision, boolean done) {
        Action action = decision.action();
        if (action instanceof Action.AcquireLeadership || action instanceof Action.TakeOverLeadership) {
            return done;
        }
        boolean released = action instanceof Action.ReleaseLeadership || action instanceof Action.ReleaseAtPosition;
        return !released && decision.memory().leader().lease().isPresent();
    }

    private static Optional<Role> roleOfLeader(Memory memory, NodeView node, Settings settings) {
        if (settings.standbyCluster().isPresent() && !node.mayBeWritable()) {
            return Optional.of(Role.STANDBY_LEADER);
        }
        boolean taskMakesWritable =
                node.runningTask().filter(task -> task.kind().makesWritable()).isPresent();
        if (node.postgres().isReplica() || memory.promotion().announced() || taskMakesWritable) {
            return Optional.of(Role.PRIMARY);
        }
        return Optional.empty();
    }
}

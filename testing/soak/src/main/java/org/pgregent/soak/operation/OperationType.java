package org.pgregent.soak.operation;

import java.util.function.BiFunction;
import org.pgregent.soak.cluster.Choices;
import org.pgregent.soak.cluster.Cluster;

/** The list of operations. */
public enum OperationType {
    SWITCHOVER(Switchover::new, 5),
    ROLLING_RESTART(RollingRestart::new, 12),
    MAINTENANCE(Maintenance::new, 6),
    RESTART_AGENTS(RestartAgents::new, 25),
    REPORT(Report::new, 4),
    EDIT_CONFIG(EditConfig::new, 3),
    BACKUP(Backup::new, 8),
    DRILL(Drill::new, 12),
    RESTORE_COPY(RestoreCopy::new, 10),
    REPLACE_CLUSTER((cluster, choices) -> new ReplaceCluster(cluster, choices, false), 25),
    RESTORE_IN_PLACE((cluster, choices) -> new ReplaceCluster(cluster, choices, true), 30),
    UPGRADE(Upgrade::new, 45),
    UPGRADE_BACK(UpgradeBack::new, 20),
    UPGRADE_FINISH(UpgradeFinish::new, 8),
    ROTATE(Rotate::new, 45),
    POOLER_ON((cluster, choices) -> new SwitchPooler(cluster, choices, true), 5),
    POOLER_OFF((cluster, choices) -> new SwitchPooler(cluster, choices, false), 3),
    REPLACE_MACHINE(ReplaceMachine::new, 30),
    RECOVER(Recover::new, 35),
    REINSTALL(Reinstall::new, 20);

    // The lambdas have no state.
    @SuppressWarnings("ImmutableEnumChecker")
    private final BiFunction<Cluster, Choices, Operation> constructor;

    /** How long {@link Operation#run} usually takes on two cores. A fault strikes within that time. */
    public final int usualSeconds;

    OperationType(BiFunction<Cluster, Choices, Operation> constructor, int usualSeconds) {
        this.constructor = constructor;
        this.usualSeconds = usualSeconds;
    }

    public Operation create(Cluster cluster, Choices choices) {
        return constructor.apply(cluster, choices);
    }
}

package org.pgregent.operations.backup;

import java.util.Comparator;
import java.util.Optional;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.PostgresView;
import org.pgregent.pg.config.BackupSettings;
import org.pgregent.pg.config.PgConfig;

/** What the last HA cycle has seen. */
public record Observation(NodeName me, ClusterView cluster, PostgresView postgres, PostgresSettings settings) {

    public Optional<BackupSettings> backup() {
        return BackupSettings.of(settings.dynamic());
    }

    public boolean isPrimary() {
        return postgres.isPrimary() && cluster.isLeader(me);
    }

    boolean hasHistory() {
        return postgres.wal()
                .timeline()
                .filter(timeline ->
                        timeline.number() == 1 || !postgres.history().isEmpty())
                .isPresent();
    }

    public Optional<String> restoreCommand(PgConfig config) {
        return backup().map(own -> own.command(config, "archive-get %f %p"))
                .or(() -> Optional.ofNullable(config.recoveryConf().get("restore_command")))
                .or(() -> Optional.ofNullable(new DynamicConfig(settings.dynamic())
                                .section("recovery_conf")
                                .get("restore_command"))
                        .map(Object::toString));
    }

    /** A standby runs the drills if there is one, to spare the primary's disk. */
    boolean runsDrills() {
        if (BackupSettings.forbidRestores(settings.dynamic())) {
            return false;
        }
        return cluster.members().stream()
                        .filter(member -> member.replicationState().equals(Optional.of("streaming")))
                        .map(MemberView::name)
                        .min(Comparator.naturalOrder())
                        .map(me::equals)
                        .orElse(isPrimary())
                && cluster.reachable()
                && cluster.leaderMember().filter(MemberView::reportsPrimary).isPresent();
    }
}

package org.pgregent.operations.backup;

import java.util.Comparator;
import java.util.Optional;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.Timeline;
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
        Optional<Timeline> timeline = postgres.wal().timeline();
        if (timeline.isEmpty()) {
            return false;
        }
        return timeline.get().number() == 1 || !postgres.history().isEmpty();
    }

    public Optional<String> restoreCommand(PgConfig config) {
        Optional<BackupSettings> backup = backup();
        if (backup.isPresent()) {
            return Optional.of(backup.get().command(config, "archive-get %f %p"));
        }
        String local = config.recoveryConf().get("restore_command");
        if (local != null) {
            return Optional.of(local);
        }
        Object dynamic =
                new DynamicConfig(settings.dynamic()).section("recovery_conf").get("restore_command");
        return Optional.ofNullable(dynamic).map(Object::toString);
    }

    /** A standby runs the drills if there is one, to spare the primary's disk. */
    boolean runsDrills() {
        if (BackupSettings.forbidRestores(settings.dynamic())) {
            return false;
        }
        Optional<NodeName> firstStandby = cluster.members().stream()
                .filter(member -> member.replicationState().equals(Optional.of("streaming")))
                .map(MemberView::name)
                .min(Comparator.naturalOrder());
        boolean isChosen = firstStandby.isPresent() ? firstStandby.get().equals(me) : isPrimary();
        boolean hasPrimary =
                cluster.leaderMember().map(MemberView::reportsPrimary).orElse(false);
        return isChosen && cluster.reachable() && hasPrimary;
    }
}

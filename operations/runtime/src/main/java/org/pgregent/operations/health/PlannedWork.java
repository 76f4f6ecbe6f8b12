package org.pgregent.operations.health;

import java.util.List;
import java.util.Optional;
import org.pgregent.admin.model.HealthCode;
import org.pgregent.core.model.AgentRestart;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.MaintenanceMarks;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;

/**
 * Reports the planned work that limits the cluster: a pause, a restart of the agents, and machines in maintenance. It
 * does no I/O.
 */
record PlannedWork(Survey survey) {
    /** Describes the pause of a paused cluster. */
    Finding pause() {
        DynamicConfig config = survey.cluster().dynamicConfig();
        Optional<String> director = AgentRestart.in(config).map(AgentRestart::director);
        boolean unattended = survey.cluster().members().stream().anyMatch(MemberView::followsOutside)
                || survey.serving().stream().anyMatch(survey.silent()::contains);
        if (director.isPresent() && (unattended || survey.lost().contains(director.get()))) {
            return new Finding(
                    HealthCode.AGENT_RESTART_WITHOUT_PRIMARY,
                    true,
                    "The agent of the primary " + director.get()
                            + " has not returned from 'regentctl restart --agents', so the cluster stays paused",
                    "Start that agent; 'journalctl -u pgregent' there shows its errors."
                            + " Do not run 'regentctl resume' while its PostgreSQL runs");
        }
        if (unattended) {
            return Finding.warning(
                    HealthCode.PAUSED_WITHOUT_AGENT,
                    "The cluster is paused, and the primary runs without an agent",
                    "Start its agent before 'regentctl resume', or there will be two primaries");
        }
        if (AgentRestart.ownsPause(config)) {
            return Finding.warning(
                    HealthCode.AGENTS_RESTARTING,
                    "The cluster is paused while its agents are restarted",
                    "Wait for that; see 'regentctl operations'");
        }
        return Finding.warning(
                HealthCode.PAUSED, "The cluster is paused", "Run 'regentctl resume' after the maintenance");
    }

    List<Finding> marks() {
        return MaintenanceMarks.in(survey.cluster()).machines().keySet().stream()
                .map(this::mark)
                .toList();
    }

    private Finding mark(String name) {
        if (survey.cluster().isLeader(NodeName.describing(name))) {
            return Finding.warning(
                    HealthCode.NODE_IN_MAINTENANCE,
                    name + " is in maintenance, but is the leader",
                    "Before a reboot, run 'regentctl maintenance start " + name + "' again");
        }
        return Finding.warning(
                HealthCode.NODE_IN_MAINTENANCE,
                name + " is in maintenance",
                "Run 'regentctl maintenance end " + name + "' when the work is done");
    }
}

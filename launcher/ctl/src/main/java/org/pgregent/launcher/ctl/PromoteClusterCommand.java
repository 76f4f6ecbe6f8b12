package org.pgregent.launcher.ctl;

import java.util.HashMap;
import java.util.Map;
import picocli.CommandLine.Command;

@Command(
        name = "promote-cluster",
        description = "Promote a standby cluster: its standby leader becomes a primary and accepts writes.")
final class PromoteClusterCommand extends StandbyClusterCommand {

    PromoteClusterCommand() {
        super("promote", "promotion", "leader");
    }

    @Override
    Map<String, Object> change() {
        Map<String, Object> change = new HashMap<>();
        change.put("standby_cluster", null);
        return change;
    }
}

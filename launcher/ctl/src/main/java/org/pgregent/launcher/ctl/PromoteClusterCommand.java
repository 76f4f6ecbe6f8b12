package org.pgregent.launcher.ctl;

import java.util.HashMap;
import java.util.Map;
import picocli.CommandLine.Command;

/** The cluster stands on its own. */
@Command(name = "promote-cluster", description = "Promote a standby cluster: its leader takes writes from then on.")
final class PromoteClusterCommand extends StandbyCommand {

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

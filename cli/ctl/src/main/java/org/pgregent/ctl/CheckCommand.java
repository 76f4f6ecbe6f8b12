package org.pgregent.ctl;

import java.util.Optional;
import org.pgregent.config.ClientConfig;
import org.pgregent.config.MigrationCheck;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.DcsCluster;
import picocli.CommandLine.Command;

@Command(
        name = "check",
        description = {
            "Check whether a cluster can be migrated from Patroni to pgregent. Nothing is changed.",
            "Reads a node's configuration file and the DCS."
                    + " If settings prevent the migration, lists them with their remedies and exits with 1."
        },
        footer = {"", "  regentctl -c /etc/patroni/config.yml check      run on each node, as the agent's user"})
final class CheckCommand extends CtlCommand {

    @Override
    int run() throws CtlException {
        ClientConfig config = connector().config();
        if (overridesDcs() || config.scope().isEmpty()) {
            throw new CtlException(
                    "check needs a node's configuration file with scope and a DCS section: specify it with -c,"
                            + " and omit --dcs-url and --api-url");
        }
        MigrationCheck check;
        try {
            check = MigrationCheck.of(config);
        } catch (ConfigException e) {
            throw new CtlException(e.getMessage());
        }
        if (check.hasDcs()) {
            readDcs(check, config.basePath(config.scope().get()));
        }
        check.hints().forEach(hint -> terminal().println(hint + " (hint)"));
        boolean canMigrate = check.obstacles().isEmpty();
        terminal()
                .println(
                        canMigrate
                                ? "This cluster can be migrated to pgregent."
                                : "This cluster cannot be migrated to pgregent yet:");
        check.obstacles().forEach(obstacle -> terminal().println("  " + obstacle));
        return canMigrate ? 0 : 1;
    }

    private void readDcs(MigrationCheck check, String path) {
        try {
            cluster(Optional.empty())
                    .config()
                    .ifPresentOrElse(shared -> check.found(shared.document()), () -> check.notFound(path));
        } catch (CtlException e) {
            check.unreadable(String.valueOf(e.getMessage()).replace(DcsCluster.API_URL_HINT, ""));
        }
    }
}

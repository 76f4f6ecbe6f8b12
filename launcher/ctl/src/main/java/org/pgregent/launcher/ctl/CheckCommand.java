package org.pgregent.launcher.ctl;

import java.util.Optional;
import org.pgregent.launcher.config.ClientConfig;
import org.pgregent.launcher.config.ConfigException;
import org.pgregent.launcher.config.MoveCheck;
import picocli.CommandLine.Command;

/** Whether a cluster can move from Patroni to this program. */
@Command(
        name = "check",
        description = {
            "Tell whether a cluster can move from Patroni to pgregent. Reads a node's file and the store, and changes nothing.",
            "Lists each key that stands in the way with its remedy, and then ends with 1."
        },
        footer = {"", "  regentctl -c /etc/patroni/config.yml check      on each node, as the agent's user"})
final class CheckCommand extends CtlCommand {

    @Override
    int run() throws CtlException {
        ClientConfig config = links().config();
        if (bypassesTheStore() || config.scope().isEmpty()) {
            throw new CtlException("check needs a node's own file, with its scope and its store: name it with -c,"
                    + " and leave out --dcs-url and --api-url");
        }
        MoveCheck check;
        try {
            check = MoveCheck.of(config);
        } catch (ConfigException e) {
            throw new CtlException(e.getMessage());
        }
        if (check.hasStore()) {
            readStore(check, config.basePath(config.scope().get()));
        }
        check.hints().forEach(hint -> terminal().say(hint + " (hint)"));
        boolean canMove = check.obstacles().isEmpty();
        terminal().say(canMove ? "this cluster can move" : "this cluster cannot move yet:");
        check.obstacles().forEach(obstacle -> terminal().say("  " + obstacle));
        return canMove ? 0 : 1;
    }

    private void readStore(MoveCheck check, String path) {
        try {
            cluster(Optional.empty())
                    .config()
                    .ifPresentOrElse(shared -> check.found(shared.document()), () -> check.notFound(path));
        } catch (CtlException e) {
            check.unreadable(String.valueOf(e.getMessage()).replace(StoreCluster.OR_A_MEMBER, ""));
        }
    }
}

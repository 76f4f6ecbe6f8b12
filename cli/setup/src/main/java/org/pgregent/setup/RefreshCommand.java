package org.pgregent.setup;

import java.io.IOException;
import org.pgregent.config.ServerList;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.ctl.client.ClusterConnector;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.QuorumAdmin;
import picocli.CommandLine.Command;

@Command(
        name = "refresh",
        description = {
            "Updates this node's servers.yml after another node has added or removed a machine.",
            "",
            "The quorum already uses the new list, so nothing is restarted."
                    + " The agent reads the file at its next start.",
            ""
        })
public final class RefreshCommand extends SetupCommand {

    @Override
    void run() throws IOException, ConfigException, CtlException {
        try (ClusterConnector connector = connector(config())) {
            ServerList servers = new QuorumAdmin(connector, configDir).refresh();
            System.out.println(configDir.resolve(ServerList.FILE) + " is up to date: " + servers.names() + ".");
        }
    }
}

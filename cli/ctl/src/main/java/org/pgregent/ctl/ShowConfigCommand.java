package org.pgregent.ctl;

import java.util.Optional;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.console.Yamls;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(
        name = "show-config",
        description = "Print the cluster's dynamic configuration. Local configuration files are not included.",
        footer = {"", "  regentctl edit-config          changes the dynamic configuration"})
final class ShowConfigCommand extends CtlCommand {

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> cluster = Optional.empty();

    @Override
    int run() throws CtlException {
        cluster(cluster).config().ifPresent(config -> terminal().println(Yamls.block(config.document())));
        return 0;
    }
}

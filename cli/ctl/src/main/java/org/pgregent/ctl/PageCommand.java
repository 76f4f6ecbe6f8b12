package org.pgregent.ctl;

import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import org.pgregent.config.PageToken;
import org.pgregent.ctl.client.CtlException;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "page",
        description = {
            "Print the address of the status page, with a token that only permits looking at it.",
            "",
            "Every member accepts the token, until it expires or the REST API's password changes."
        },
        footer = {"", "  regentctl page", "  regentctl page --days 365      for a screen on the wall"})
final class PageCommand extends CtlCommand {

    private static final int DAYS_MAX = 3650;

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> name = Optional.empty();

    @Option(names = "--days", paramLabel = "N", description = "How long the token is valid. Default: ${DEFAULT-VALUE}.")
    private int days = 30;

    @Override
    int run() throws CtlException {
        if (days < 1 || days > DAYS_MAX) {
            throw new CtlException("--days " + days + " is invalid: use 1 to " + DAYS_MAX);
        }
        String url = agentUrl();
        Optional<String> token = connector().config().credentials().map(credentials -> new PageToken(credentials)
                .validUntil(Instant.now().plus(Duration.ofDays(days))));
        terminal().println(url + "/regent/" + token.map("#token="::concat).orElse(""));
        if (token.isEmpty()) {
            terminal().printError("There is no token, because the configuration has no restapi.authentication.");
        }
        return 0;
    }

    private String agentUrl() throws CtlException {
        Optional<String> nearest = nearestAgent(name);
        if (nearest.isPresent()) {
            return nearest.get();
        }
        return MemberSelection.api(cluster(name).state().leaderFirst().stream()
                .findFirst()
                .orElseThrow(() -> new CtlException("the cluster has no members")));
    }
}

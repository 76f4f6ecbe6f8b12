package org.pgregent.ctl;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.cluster.Json;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.client.MemberApi;
import org.pgregent.host.net.FailureMessages;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "version",
        description = "Print the version of regentctl. Given a cluster name,"
                + " also print each member's agent and PostgreSQL versions.")
final class VersionCommand extends CtlCommand {

    @Parameters(index = "0", paramLabel = "CLUSTER", arity = "0..1", description = "The cluster's name.")
    private Optional<String> cluster = Optional.empty();

    @Parameters(index = "1..*", paramLabel = "MEMBER", arity = "0..*", description = "Query only these members.")
    private List<String> members = new ArrayList<>();

    @Option(
            names = {"-e", "--extended"},
            description = "Also print each member's pgregent version."
                    + " This is the default on a terminal; scripts get patronictl's lines.")
    private boolean extended;

    @Override
    int run() throws CtlException {
        terminal().println(CtlMain.OwnVersion.line());
        if (cluster.isEmpty()) {
            return 0;
        }
        terminal().println("");
        for (Member member : cluster(cluster).state().members()) {
            if (member.api().isPresent() && (members.isEmpty() || members.contains(member.name()))) {
                terminal().println(member.name() + ": " + version(member.api().get()));
            }
        }
        return 0;
    }

    private String version(String api) throws CtlException {
        try {
            Map<String, Object> status =
                    Json.object(connector().api().get(api + "/patroni").body()).orElse(Map.of());
            Object agent = status.get("patroni") instanceof Map<?, ?> about ? about.get("version") : null;
            return "Patroni " + agent
                    + (status.get("server_version") instanceof Number number
                            ? " PostgreSQL " + postgres(number.longValue())
                            : "")
                    + (extended || terminal().isInteractive() ? ownVersion(api) : "");
        } catch (IOException e) {
            return "failed to get version: " + FailureMessages.of(e);
        }
    }

    /** Every agent reports Patroni's version, for compatibility, so pgregent's is added to it. */
    private String ownVersion(String api) {
        try {
            return " (pgregent "
                    + connector()
                            .api()
                            .regent(api, "explain", "version", MemberApi.SHORT_TIMEOUT)
                            .get("version") + ")";
        } catch (CtlException runsPatroni) {
            return "";
        }
    }

    /** Formats a server_version_num. Versions have two parts since PostgreSQL 10, and three before. */
    static String postgres(long number) {
        return number >= 100_000
                ? number / 10_000 + "." + number % 10_000
                : number / 10_000 + "." + number / 100 % 100 + "." + number % 100;
    }
}

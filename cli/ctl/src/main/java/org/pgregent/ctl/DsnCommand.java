package org.pgregent.ctl;

import java.util.Optional;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.client.MemberLookup;
import org.pgregent.ctl.client.Roles;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "dsn",
        description = "Print the connection string (host and port) of a member, by default the leader.",
        footer = {
            "",
            "  psql \"$(regentctl dsn) user=app dbname=app\"",
            "  psql \"$(regentctl dsn -r replica) dbname=app\""
        })
final class DsnCommand extends CtlCommand {

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> cluster = Optional.empty();

    @Option(
            names = {"-r", "--role"},
            paramLabel = "ROLE",
            description = "Use the first member with this role: ${COMPLETION-CANDIDATES}")
    private Optional<Roles> role = Optional.empty();

    @Option(
            names = {"-m", "--member"},
            paramLabel = "MEMBER",
            description = "Use the member with this name.")
    private Optional<String> member = Optional.empty();

    @Override
    int run() throws CtlException {
        Member found = MemberLookup.find(cluster(cluster).state(), role, member)
                .orElseThrow(() -> new CtlException("Can not find a suitable member"));
        String host =
                found.host().orElseThrow(() -> new CtlException(found.name() + " has not published a valid address"));
        terminal().println("host=" + host + " port=" + found.port());
        return 0;
    }
}

package org.pgregent.ctl;

import java.time.Instant;
import java.util.Map;
import java.util.Optional;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.console.ScheduleParser;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "restore",
        description = {
            "Run a copy of the database as it was at some time, beside the cluster. Nothing else is changed.",
            "",
            "Only the user postgres on that node can connect to the copy. It archives nothing, and runs no subscriptions or job schedulers. 'regentctl backup list' shows the possible times."
        },
        footer = {"", "  regentctl restore --to '2030-01-31 14:05'", "  regentctl restore --discard"})
final class RestoreCommand extends CtlCommand {

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> name = Optional.empty();

    @Option(
            names = "--to",
            paramLabel = "TIME",
            description = "A time just before the mistake; local time unless a zone is given.")
    private Optional<String> to = Optional.empty();

    @Option(names = "--discard", description = "Cancel a running restore or drill, and remove the copy.")
    private boolean discard;

    @Option(
            names = {"-m", "--member"},
            description = "The node for the copy. Default: this one, or else the leader.")
    private Optional<String> member = Optional.empty();

    @Override
    int run() throws CtlException {
        if (to.isPresent() == discard) {
            throw new CtlException("specify either --to TIME or --discard");
        }
        ClusterState state = lastKnownState(name);
        Optional<String> own = connector().config().text("name").filter(node -> state.member(node)
                .isPresent());
        Optional<String> chosen = member.or(() -> own);
        BackupAgent agent =
                chosen.isPresent() ? BackupAgent.named(this, state, chosen.get()) : BackupAgent.leader(this, state);
        if (discard) {
            agent.run("discard", Map.of());
            return 0;
        }
        Instant time = ScheduleParser.parse(to.get(), terminal())
                .map(given -> given.local().toInstant(given.zone().orElseThrow()))
                .orElseGet(Instant::now);
        agent.run("restore", Map.of("to", time.toString()));
        // Loading a table runs its owner's functions, so a superuser must not do that.
        String primary = state.leader()
                .map(leader -> "-h " + leader.host().orElse("PRIMARY") + " -p " + leader.port())
                .orElse("-h PRIMARY");
        terminal().println("""
                On %s:
                  Connect:            sudo -u postgres psql %s DATABASE
                  Copy a table back:  sudo -u postgres pg_dump %2$s -t TABLE DATABASE | psql -1 -v ON_ERROR_STOP=1 %s -U OWNER DATABASE
                  Remove the copy:    sudo regentctl restore --discard""".formatted(
                        agent.member().name(), agent.ask("jobs", Map.of()).get("connection"), primary));
        return 0;
    }
}

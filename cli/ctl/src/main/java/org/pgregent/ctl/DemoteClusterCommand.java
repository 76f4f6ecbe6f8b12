package org.pgregent.ctl;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import org.pgregent.core.model.StandbyCluster;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.dcs.spi.HostPort;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(
        name = "demote-cluster",
        description = {
            "Turn the cluster into a standby cluster of a remote server. It is read-only until promote-cluster.",
            "",
            "The primary shuts down cleanly and starts again as the standby leader."
                    + " To move the primary to another site, demote this site first, then promote the other."
        },
        footer = {"", "  regentctl demote-cluster --host 10.1.0.1 --port 5432"})
final class DemoteClusterCommand extends StandbyClusterCommand {

    @Option(
            names = "--host",
            paramLabel = "HOST",
            description = "The address of the remote server, or several separated by commas.")
    private Optional<String> host = Optional.empty();

    @Option(
            names = "--port",
            paramLabel = "PORT",
            description = "The port of the remote server, or one for each host.",
            split = ",")
    private List<Integer> port = new ArrayList<>();

    @Option(
            names = "--restore-command",
            paramLabel = "COMMAND",
            description = "The restore_command that fetches the remote server's WAL from an archive.")
    private Optional<String> restoreCommand = Optional.empty();

    @Option(
            names = "--primary-slot-name",
            paramLabel = "SLOT",
            description = "The replication slot to use on the remote server.")
    private Optional<String> slot = Optional.empty();

    /** The primary's timeline, if the user has been warned that the demotion discards commits on it. */
    private Optional<Long> discarded = Optional.empty();

    DemoteClusterCommand() {
        super("demote", "demotion", "standby_leader");
    }

    /**
     * Warns if the server that this cluster will replicate from has diverged from this primary. That happens, for
     * example, when the other site was promoted for a test.
     */
    @Override
    List<String> warnings(Member leader) throws CtlException {
        List<String> warnings = new ArrayList<>();
        SourceCheck check = new SourceCheck(connector().config());
        List<String> hosts = host.map(text -> List.of(text.split(","))).orElse(List.of());
        for (int i = 0; i < hosts.size(); i++) {
            HostPort server =
                    new HostPort(hosts.get(i).strip(), port.isEmpty() ? 5432 : port.get(Math.min(i, port.size() - 1)));
            check.warning(server, leader).ifPresent(warnings::add);
        }
        discarded =
                leader.text("timeline").filter(any -> check.foundDivergence()).map(Long::parseLong);
        return warnings;
    }

    @Override
    Map<String, Object> change() throws CtlException {
        if (host.isEmpty() && port.isEmpty() && restoreCommand.isEmpty()) {
            throw new CtlException("At least --host, --port or --restore-command should be specified");
        }
        Map<String, Object> standby = new LinkedHashMap<>();
        host.ifPresent(value -> standby.put("host", value));
        if (!port.isEmpty()) {
            standby.put(
                    "port",
                    port.size() == 1
                            ? port.get(0)
                            : port.stream().map(String::valueOf).collect(Collectors.joining(",")));
        }
        slot.ifPresent(value -> standby.put("primary_slot_name", value));
        restoreCommand.ifPresent(value -> standby.put("restore_command", value));
        discarded.ifPresent(timeline -> standby.put(StandbyCluster.DISCARD_TIMELINE, timeline));
        return Map.of("standby_cluster", standby);
    }
}

package org.pgregent.ctl;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import org.pgregent.ctl.client.Cluster;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.client.Roles;
import org.pgregent.ctl.console.Format;
import org.pgregent.ctl.console.MemberTable;
import org.pgregent.ctl.console.Terminal;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

final class MemberSelection {

    @Parameters(
            index = "0",
            paramLabel = "CLUSTER",
            description = "The cluster's name. It may be omitted before the name of a member.")
    Optional<String> cluster = Optional.empty();

    @Parameters(
            index = "1..*",
            paramLabel = "MEMBER",
            arity = "0..*",
            description = "The member names; by default all members that match --role.")
    List<String> members = new ArrayList<>();

    @Option(
            names = {"-r", "--role"},
            paramLabel = "ROLE",
            description = "Only members with this role: ${COMPLETION-CANDIDATES}")
    Roles role = Roles.any;

    @Option(names = "--force", description = "Do not ask for confirmation.")
    boolean force;

    /** Prints the member table, so that the user sees which members are affected, and returns the cluster state. */
    static ClusterState showCluster(Terminal terminal, Cluster cluster) throws CtlException {
        ClusterState state = cluster.state();
        if (state.members().isEmpty()) {
            throw new CtlException(state.scope() + " cluster doesn't have any members");
        }
        terminal.println(new MemberTable(state).list(Format.pretty, false));
        return state;
    }

    List<Member> select(ClusterState state) throws CtlException {
        List<Member> chosen = state.members().stream()
                .filter(role::matches)
                .filter(member -> members.isEmpty() || members.contains(member.name()))
                .toList();
        if (chosen.isEmpty()) {
            throw new CtlException("No '" + role + "' among provided members");
        }
        return chosen;
    }

    /** Asks for confirmation unless --force is given. {@code question} is the prompt's verb, such as "reload". */
    void confirm(Terminal terminal, String question, List<Member> chosen, String action) throws CtlException {
        if (!force && !terminal.confirm("Are you sure you want to " + question + " members " + names(chosen) + "?")) {
            throw new CtlException("Aborted " + action);
        }
    }

    static String names(List<Member> members) {
        return members.stream().map(Member::name).collect(Collectors.joining(", "));
    }

    static String api(Member member) throws CtlException {
        Optional<String> api = member.api();
        return api.orElseThrow(
                () -> new CtlException("member " + member.name() + " does not publish a REST API address (api_url)"));
    }
}

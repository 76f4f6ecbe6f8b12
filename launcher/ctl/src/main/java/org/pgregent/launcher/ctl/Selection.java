package org.pgregent.launcher.ctl;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** A cluster that has to be named, and some of its members. */
final class Selection {

    @Parameters(index = "0", paramLabel = "CLUSTER", description = "The cluster's name.")
    String cluster;

    @Parameters(
            index = "1..*",
            paramLabel = "MEMBER",
            arity = "0..*",
            description = "The members; by default all that have the role.")
    List<String> members = new ArrayList<>();

    @Option(
            names = {"-r", "--role"},
            paramLabel = "ROLE",
            description = "Only members with this role: ${COMPLETION-CANDIDATES}")
    Roles role = Roles.any;

    @Option(names = "--force", description = "Ask nothing.")
    boolean force;

    /** Shows the cluster first, so that a person sees whom it will concern. */
    static ClusterState shown(Terminal terminal, Cluster cluster, String name) throws CtlException {
        ClusterState state = cluster.state();
        if (state.members().isEmpty()) {
            throw new CtlException(name + " cluster doesn't have any members");
        }
        terminal.say(new MemberTable(state).list(Format.pretty, false));
        return state;
    }

    /** At least one. */
    List<Member> of(ClusterState state) throws CtlException {
        List<Member> chosen = state.members().stream()
                .filter(role::covers)
                .filter(member -> members.isEmpty() || members.contains(member.name()))
                .toList();
        if (chosen.isEmpty()) {
            throw new CtlException("No '" + role + "' among provided members");
        }
        return chosen;
    }

    /** @param question without the names */
    void confirm(Terminal terminal, String question, List<Member> chosen, String action) throws CtlException {
        if (!force && !terminal.confirm("Are you sure you want to " + question + " members " + names(chosen) + "?")) {
            throw new CtlException("Aborted " + action);
        }
    }

    static String names(List<Member> members) {
        return members.stream().map(Member::name).collect(Collectors.joining(", "));
    }

    /** Its REST interface; who publishes none cannot be told anything. */
    static String api(Member member) throws CtlException {
        Optional<String> api = member.api();
        return api.orElseThrow(
                () -> new CtlException("member " + member.name() + " does not say where its REST interface is"));
    }
}

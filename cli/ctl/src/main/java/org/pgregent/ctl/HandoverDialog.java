package org.pgregent.ctl;

import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import org.pgregent.core.model.Conversions;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.ScheduledTime;
import org.pgregent.ctl.client.Cluster;
import org.pgregent.ctl.client.Cluster.SharedConfig;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.client.MemberApi;
import org.pgregent.ctl.client.MemberApi.Answer;
import org.pgregent.ctl.console.Format;
import org.pgregent.ctl.console.MemberTable;
import org.pgregent.ctl.console.ScheduleParser;
import org.pgregent.ctl.console.Terminal;

/** Shows the cluster, prompts for missing options and confirmation, and requests a switchover or failover. */
final class HandoverDialog {

    /** {@code action} is "switchover" or "failover"; {@code force} skips all prompts. */
    record HandoverOptions(
            String action,
            Optional<String> leader,
            Optional<String> candidate,
            Optional<String> scheduled,
            boolean force,
            boolean drain,
            boolean acceptsLoss) {

        boolean isSwitchover() {
            return action.equals("switchover");
        }
    }

    private final Terminal terminal;
    private final MemberApi api;
    private final Cluster cluster;
    private final HandoverOptions options;

    HandoverDialog(Terminal terminal, MemberApi api, Cluster cluster, HandoverOptions options) {
        this.terminal = terminal;
        this.api = api;
        this.cluster = cluster;
        this.options = options;
    }

    void run() throws CtlException {
        terminal.println("Current cluster topology");
        ClusterState state = show();
        Optional<Member> leader = options.isSwitchover() ? Optional.of(currentLeader(state)) : state.leader();
        Optional<String> candidate = candidate(state);
        Optional<ScheduledTime> at = options.isSwitchover() ? time(state.paused()) : Optional.empty();
        confirm(state, leader, candidate, at);
        submit(state, leader, candidate, at);
    }

    private ClusterState show() throws CtlException {
        ClusterState state = cluster.state();
        terminal.println(new MemberTable(state).list(Format.pretty, false));
        return state;
    }

    private Member currentLeader(ClusterState state) throws CtlException {
        Member leader = state.leader().orElseThrow(() -> new CtlException("This cluster has no leader"));
        String title = leader.role().equals("standby_leader") ? "Standby Leader" : "Primary";
        String named = options.leader().isPresent() || options.force()
                ? options.leader().orElse(leader.name())
                : terminal.prompt(title, Optional.of(leader.name()));
        if (!named.equals(leader.name())) {
            throw new CtlException("Member " + named + " is not the leader of cluster " + state.scope());
        }
        return leader;
    }

    private Optional<String> candidate(ClusterState state) throws CtlException {
        List<String> eligible = state.members().stream()
                .filter(member -> !member.leads() && member.mayLead())
                .map(Member::name)
                .sorted()
                .toList();
        if (eligible.isEmpty()) {
            throw new CtlException("No candidates found to " + options.action() + " to");
        }
        Optional<String> named = options.candidate();
        if (named.isEmpty() && !options.force()) {
            String names = eligible.stream().collect(Collectors.joining("', '", "['", "']"));
            named = Optional.of(terminal.prompt("Candidate " + names, Optional.of("")));
        }
        named = named.filter(name -> !name.isEmpty());
        if (named.isEmpty()) {
            if (!options.isSwitchover()) {
                throw new CtlException("Failover could be performed only to a specific candidate");
            }
            return named;
        }
        String name = named.get();
        if (state.leader().filter(leader -> leader.name().equals(name)).isPresent()) {
            throw new CtlException("Member " + name + " is already the leader of cluster " + state.scope());
        }
        if (!eligible.contains(name)) {
            throw new CtlException(
                    "Member " + name + " does not exist in cluster " + state.scope() + " or is tagged as nofailover");
        }
        return named;
    }

    private Optional<ScheduledTime> time(boolean paused) throws CtlException {
        String question = "When should the switchover take place (e.g. " + ScheduleParser.example(terminal) + " ) ";
        String text = options.scheduled().isPresent() || options.force()
                ? options.scheduled().orElse("now")
                : terminal.prompt(question, Optional.of("now"));
        Optional<ScheduledTime> at = ScheduleParser.parse(text, terminal);
        if (at.isPresent() && paused) {
            throw new CtlException("Can't schedule switchover in the paused state");
        }
        return at;
    }

    private void confirm(
            ClusterState state, Optional<Member> leader, Optional<String> candidate, Optional<ScheduledTime> at)
            throws CtlException {
        if (options.force()) {
            return;
        }
        if (!options.isSwitchover()
                && isAsynchronous(state, candidate.orElse(""))
                && !terminal.confirm(
                        "Are you sure you want to failover to the asynchronous node " + candidate.orElse("") + "?")) {
            throw new CtlException("Aborting failover");
        }
        if (leader.isEmpty()) {
            terminal.printError("Warning: make sure that the former primary is down."
                    + " If it runs and no member can reach its agent, there will be two primaries.");
        }
        String what = at.isPresent()
                ? "schedule switchover of cluster " + state.scope() + " at "
                        + at.get().iso()
                : options.action() + " cluster " + state.scope();
        String demoting = leader.map(member -> ", demoting current leader " + member.name())
                .orElse("");
        if (!terminal.confirm("Are you sure you want to " + what + demoting + "?")) {
            throw new CtlException(at.isPresent() ? "Aborting scheduled switchover" : "Aborting " + options.action());
        }
    }

    /** Returns whether synchronous mode is on and the candidate is an asynchronous standby, which may lack commits. */
    private boolean isAsynchronous(ClusterState state, String candidate) throws CtlException {
        Optional<Object> mode =
                cluster.config().map(SharedConfig::document).map(document -> document.get("synchronous_mode"));
        boolean synchronous = mode.filter("quorum"::equals).isPresent()
                || mode.flatMap(Conversions::bool).orElse(false);
        return synchronous
                && state.member(candidate)
                        .filter(member -> member.role().equals("replica"))
                        .isPresent();
    }

    private void submit(
            ClusterState state, Optional<Member> leader, Optional<String> candidate, Optional<ScheduledTime> at)
            throws CtlException {
        Map<String, Object> body = new LinkedHashMap<>();
        body.put("candidate", candidate.orElse(null));
        if (options.isSwitchover()) {
            body.put("leader", leader.map(Member::name).orElse(null));
        }
        at.ifPresent(time -> body.put("scheduled_at", time.iso()));
        if (!options.drain()) {
            body.put("drain", false);
        }
        if (options.acceptsLoss()) {
            body.put("accept_data_loss", true);
        }
        Optional<String> url =
                leader.or(() -> state.member(candidate.orElse(""))).flatMap(Member::api);
        Answer answer;
        try {
            answer = post(url.orElseThrow(() -> new IOException("the member publishes no REST API address")), body);
        } catch (IOException e) {
            terminal.printTimestamped("Could not " + options.action() + " using Patroni api, falling back to DCS");
            cluster.writeFailoverKey(new FailoverRequest(
                    options.isSwitchover() ? leader.map(Member::name) : Optional.empty(),
                    candidate,
                    at.map(ScheduledTime::iso),
                    options.drain(),
                    options.acceptsLoss()));
            show();
            return;
        }
        if (answer.status() != 200 && answer.status() != 202) {
            terminal.println((options.isSwitchover() ? "Switchover" : "Failover") + " failed, details: "
                    + answer.status() + ", " + answer.body());
            return;
        }
        terminal.printTimestamped(answer.body());
        show();
    }

    /** Sends the request. Retries at /failover on status 501, because very old Patroni versions have no /switchover. */
    private Answer post(String url, Map<String, Object> body) throws IOException, CtlException {
        Answer answer = api.send("POST", url + "/" + options.action(), Optional.of(body), MemberApi.LONG_TIMEOUT);
        return answer.status() == 501
                ? api.send("POST", url + "/failover", Optional.of(body), MemberApi.LONG_TIMEOUT)
                : answer;
    }
}

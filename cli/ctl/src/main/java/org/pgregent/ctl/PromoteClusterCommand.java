package org.pgregent.ctl;

import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.pgregent.core.cluster.Json;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.client.MemberApi.Answer;
import org.pgregent.host.net.FailureMessages;
import picocli.CommandLine.Command;

@Command(
        name = "promote-cluster",
        description = {
            "Promote a standby cluster: its standby leader becomes a primary and accepts writes.",
            "",
            "Nothing stops the other site from accepting writes too, so demote it or shut it down first."
                    + " Unless --force is given, the command checks the source and warns before it asks."
        },
        footer = {"", "  regentctl promote-cluster"})
final class PromoteClusterCommand extends StandbyClusterCommand {

    PromoteClusterCommand() {
        super("promote", "promotion", "leader");
    }

    @Override
    Map<String, Object> change() {
        Map<String, Object> change = new HashMap<>();
        change.put("standby_cluster", null);
        return change;
    }

    /** Asks the standby leader about its source. A Patroni leader cannot tell, and then there is no warning. */
    @Override
    List<String> warnings(Member leader) throws CtlException {
        try {
            Answer answer = connector()
                    .api()
                    .send(
                            "GET",
                            MemberSelection.api(leader) + "/regent/source",
                            Optional.empty(),
                            Duration.ofMinutes(1));
            if (answer.status() == 401 || answer.status() == 403) {
                return List.of("the source was not checked, because " + leader.name() + " refused the request: "
                        + answer.describe());
            }
            if (!(Json.object(answer.body()).map(body -> body.get("source")).orElse("") instanceof List<?> servers)) {
                return List.of();
            }
            return servers.isEmpty()
                    ? List.of("this cluster restores WAL from an archive, so the source cannot be checked."
                            + " Make sure that it accepts no writes.")
                    : servers.stream()
                            .flatMap(server ->
                                    server instanceof Map<?, ?> status ? warning(status).stream() : Stream.empty())
                            .toList();
        } catch (IOException e) {
            return List.of("the source was not checked, because " + leader.name() + " did not answer: "
                    + FailureMessages.of(e));
        }
    }

    private static Optional<String> warning(Map<?, ?> server) {
        String source = "the source " + server.get("address");
        if (server.containsKey("error")) {
            return Optional.of(source + " cannot be reached, and may still accept writes: " + server.get("error"));
        }
        if (Boolean.TRUE.equals(server.get("accepts_writes"))) {
            return Optional.of(source + " still accepts writes. After the promotion there would be two primaries."
                    + " Run demote-cluster at the other site first.");
        }
        String remedy = " If it does not arrive, set standby_cluster.host and port to this server alone,"
                + " and remove standby_cluster.primary_slot_name.";
        if (Boolean.TRUE.equals(server.get("on_later_timeline"))) {
            return Optional.of(source + " is on a later timeline than this cluster. A promotion now would lose the WAL"
                    + " of that timeline." + remedy);
        }
        if (server.get("bytes_not_received") instanceof Number bytes && bytes.longValue() > 0) {
            return Optional.of(source + " has " + bytes
                    + " bytes of WAL that this cluster has not received. A promotion now would lose that WAL."
                    + remedy);
        }
        return Boolean.FALSE.equals(server.get("shutdown_received"))
                ? Optional.of(source + " is a standby, and this cluster has not received its primary's shutdown"
                        + " checkpoint. That primary may still accept writes, or have more WAL. Check the other site.")
                : Optional.empty();
    }
}

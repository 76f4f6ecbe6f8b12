package org.pgregent.ctl;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.ctl.client.Cluster;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.client.MemberApi;
import org.pgregent.host.net.FailureMessages;
import org.pgregent.pg.config.PgBouncerVersion;
import org.pgregent.pg.config.PoolerSettings;

/** Has every member check a change of the dynamic configuration before it is written. */
final class ChangeCheck {

    private static final Duration TIMEOUT = Duration.ofSeconds(15);

    private ChangeCheck() {}

    /** Returns the errors, each with the members that have it. A member that cannot check only causes a warning. */
    static List<String> errors(
            CtlCommand command, Cluster cluster, Map<String, Object> before, Map<String, Object> after)
            throws CtlException {
        Map<String, Object> request = new TreeMap<>();
        Map<String, Object> changed = new TreeMap<>();
        for (String section :
                List.of("parameters", "parameters_primary", "parameters_replica", "parameters_standby_leader")) {
            parameters(after, section).forEach((name, value) -> {
                if (value != null
                        && !value.toString()
                                .equals(String.valueOf(
                                        parameters(before, section).get(name)))) {
                    changed.put(name, value);
                }
            });
        }
        if (!changed.isEmpty()) {
            request.put("parameters", changed);
        }
        poolerChange(new DynamicConfig(before), new DynamicConfig(after))
                .ifPresent(pooler -> request.put(PoolerSettings.KEY, pooler));
        MemberApi api = command.connector().api();
        Map<String, CompletableFuture<Map<String, Object>>> answers = new TreeMap<>();
        for (Member member :
                request.isEmpty() ? List.<Member>of() : cluster.state().members()) {
            answers.put(
                    member.name(), CompletableFuture.supplyAsync(() -> ask(api, member, request), CtlCommand.THREADS));
        }
        Map<Object, List<String>> errors = new LinkedHashMap<>();
        answers.forEach((member, answer) -> {
            Optional.ofNullable(answer.join().get("incomplete")).ifPresent(why -> command.terminal()
                    .printError("Warning: " + member + " has not checked the change: " + why));
            if (answer.join().get("errors") instanceof List<?> found) {
                found.forEach(error ->
                        errors.computeIfAbsent(error, any -> new ArrayList<>()).add(member));
            }
        });
        return errors.entrySet().stream()
                .map(error -> String.join(", ", error.getValue()) + ": " + error.getKey())
                .toList();
    }

    /** Returns the section to check. Setting pooler.enabled alone does not accept an unsafe PgBouncer. */
    private static Optional<Map<String, Object>> poolerChange(DynamicConfig before, DynamicConfig after) {
        Map<String, Object> section = new TreeMap<>(after.section(PoolerSettings.KEY));
        if (section.isEmpty() || section.equals(before.section(PoolerSettings.KEY))) {
            return Optional.empty();
        }
        if (!PoolerSettings.of(before).enabled()) {
            section.putIfAbsent(PoolerSettings.MINIMUM_VERSION, PgBouncerVersion.OLDEST_SAFE.toString());
        }
        return Optional.of(section);
    }

    private static Map<String, Object> parameters(Map<String, Object> config, String section) {
        return new DynamicConfig(new DynamicConfig(config).section("postgresql")).section(section);
    }

    /** Patroni answers with status 501, and a proxy may with 404, and patronictl's users expect no output then. */
    private static Map<String, Object> ask(MemberApi api, Member member, Map<String, Object> request) {
        try {
            MemberApi.Answer answer = api.send(
                    "POST", MemberSelection.api(member) + "/regent/check-config", Optional.of(request), TIMEOUT);
            return answer.isOk() || answer.status() == 501 || answer.status() == 404
                    ? Json.object(answer.body()).orElse(Map.of())
                    : Map.of("incomplete", answer.describe());
        } catch (IOException e) {
            return Map.of("incomplete", FailureMessages.of(e));
        } catch (CtlException e) {
            return Map.of("incomplete", String.valueOf(e.getMessage()));
        }
    }
}

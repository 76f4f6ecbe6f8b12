package org.pgregent.ctl.client;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.AgentRestart;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.ctl.client.MemberApi.Answer;
import org.pgregent.host.net.FailureMessages;

/** A cluster that is accessed through the REST API of one member, without a connection to the DCS. */
final class ApiCluster implements Cluster {

    private static final String NEEDS_DCS = " requires access to the DCS: use -c or --dcs-url instead of --api-url";

    private final String url;
    private final Optional<String> expectedScope;
    private final MemberApi api;

    /** If the user gave a cluster name ({@code expectedScope}), a member of another cluster is rejected. */
    ApiCluster(String url, Optional<String> expectedScope, MemberApi api) {
        this.url = url;
        this.expectedScope = expectedScope;
        this.api = api;
    }

    private Answer get(String path) throws CtlException {
        try {
            return api.get(url + path);
        } catch (IOException e) {
            throw new CtlException(
                    url + " is not reachable (" + FailureMessages.of(e) + "): specify another member with --api-url");
        }
    }

    private Map<String, Object> getJsonObject(String path) throws CtlException {
        Answer answer = get(path);
        return Json.object(answer.body())
                .filter(document -> answer.isOk())
                .orElseThrow(() -> new CtlException(
                        url + path + " returned " + answer.describe() + ": specify another member with --api-url"));
    }

    @Override
    public ClusterState state() throws CtlException {
        Map<String, Object> document = getJsonObject("/cluster");
        Map<String, Object> node = getJsonObject("/patroni");
        String scope = String.valueOf(document.getOrDefault("scope", expectedScope.orElse("")));
        requireScope(scope);
        return ClusterState.of(
                scope,
                Optional.empty(),
                Optional.ofNullable(node.get("database_system_identifier")).map(Object::toString),
                document);
    }

    private void requireScope(String scope) throws CtlException {
        if (expectedScope.isPresent() && !expectedScope.get().equals(scope)) {
            throw new CtlException(url + " is a member of the cluster " + scope + ", not of " + expectedScope.get()
                    + ": omit the cluster name, or point --api-url at a member of that cluster");
        }
    }

    /** Returns the dynamic configuration, or empty if there is none, which a member reports as status 502. */
    @Override
    public Optional<SharedConfig> config() throws CtlException {
        // Unlike /cluster, /patroni needs no DCS.
        if (expectedScope.isPresent()
                && Json.object(get("/patroni").body()).orElse(Map.of()).get("patroni") instanceof Map<?, ?> agent
                && agent.get("scope") instanceof String scope) {
            requireScope(scope);
        }
        Answer answer = get("/config");
        return answer.status() == 502 ? Optional.empty() : Optional.of(new SharedConfig(getJsonObject("/config"), ""));
    }

    @Override
    public List<List<Object>> history() throws CtlException {
        List<List<Object>> lines = new ArrayList<>();
        try {
            for (Object line : new ObjectMapper().readValue(get("/history").body(), List.class)) {
                lines.add(new ArrayList<>((List<?>) line));
            }
            return lines;
        } catch (JsonProcessingException | ClassCastException e) {
            throw new CtlException(url + "/history did not return a JSON array: specify another member with --api-url");
        }
    }

    @Override
    public List<String> membersUnawareOfPause(boolean paused) throws CtlException {
        List<String> unaware = new ArrayList<>();
        for (Member member : state().members()) {
            if (!reportedPause(member).equals(Optional.of(paused))) {
                unaware.add(member.name());
            }
        }
        return unaware;
    }

    private Optional<Boolean> reportedPause(Member member) throws CtlException {
        try {
            return member.api().isEmpty()
                    ? Optional.empty()
                    : Json.object(api.get(member.api().get() + "/patroni").body())
                            .map(document -> Boolean.TRUE.equals(document.get("pause")));
        } catch (IOException unreachable) {
            return Optional.empty();
        }
    }

    /** Sends only the changed keys, so that concurrent changes to other keys are preserved. */
    @Override
    public boolean updateConfig(SharedConfig seen, Map<String, Object> next) throws CtlException {
        Map<String, Object> patch = difference(seen.document(), next);
        // Only 'regentctl resume' may end a restart of the agents.
        patch.remove(AgentRestart.KEY);
        // The user may have spent a long time in the editor.
        if (overlap(patch, difference(seen.document(), getJsonObject("/config")))) {
            return false;
        }
        try {
            Answer answer = api.send("PATCH", url + "/config", Optional.of(patch), MemberApi.SHORT_TIMEOUT);
            if (answer.isOk() || answer.status() == 409) {
                return answer.isOk();
            }
            throw new CtlException("the configuration was not changed: " + answer.describe());
        } catch (IOException e) {
            throw new CtlException("the configuration may or may not have been changed, because " + url
                    + " did not answer (" + FailureMessages.of(e) + "): check it with show-config");
        }
    }

    private static boolean overlap(@Nullable Object one, @Nullable Object other) {
        return one instanceof Map<?, ?> first && other instanceof Map<?, ?> second
                ? first.keySet().stream()
                        .anyMatch(key -> second.containsKey(key) && overlap(first.get(key), second.get(key)))
                : !Objects.equals(one, other);
    }

    /** Returns the PATCH body that turns {@code before} into {@code after}. A null value removes its key. */
    static Map<String, Object> difference(Map<String, Object> before, Map<String, Object> after) {
        Map<String, Object> patch = new LinkedHashMap<>();
        before.keySet().stream().filter(key -> !after.containsKey(key)).forEach(key -> patch.put(key, null));
        after.forEach((key, value) -> {
            Object old = before.get(key);
            if (old instanceof Map<?, ?> oldMap && value instanceof Map<?, ?> newMap) {
                Map<String, Object> nested =
                        difference(ClusterState.withStringKeys(oldMap), ClusterState.withStringKeys(newMap));
                if (!nested.isEmpty()) {
                    patch.put(key, nested);
                }
            } else if (!Objects.equals(old, value)) {
                patch.put(key, value);
            }
        });
        return patch;
    }

    @Override
    public void writeFailoverKey(FailoverRequest request) throws CtlException {
        throw new CtlException("no member is reachable, and writing the request to the /failover key" + NEEDS_DCS);
    }

    @Override
    public void remove() throws CtlException {
        throw new CtlException("removing a cluster" + NEEDS_DCS);
    }
}

package org.pgregent.launcher.ctl;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.launcher.ctl.MemberApi.Answer;

/** The cluster as one of its members tells it over REST; nothing of the store is needed. */
final class ApiCluster implements Cluster {

    private static final String INSTEAD =
            " needs the store itself: name a configuration with -c, or the store with --dcs-url";

    private final String url;
    private final Optional<String> wanted;
    private final MemberApi api;

    /**
     * @param url of any member's REST interface
     * @param wanted the cluster that was asked for; another one's member is refused
     */
    ApiCluster(String url, Optional<String> wanted, MemberApi api) {
        this.url = url.replaceFirst("/(patroni/?)?$", "");
        this.wanted = wanted;
        this.api = api;
    }

    private Answer get(String path) throws CtlException {
        try {
            return api.get(url + path);
        } catch (IOException e) {
            throw new CtlException(
                    url + " does not answer (" + Reasons.of(e) + "): name another member with --api-url");
        }
    }

    private Map<String, Object> object(String path) throws CtlException {
        Answer answer = get(path);
        return Json.object(answer.body())
                .filter(document -> answer.isOk())
                .orElseThrow(() -> new CtlException(
                        url + path + " answers " + answer.words() + ": name another member with --api-url"));
    }

    @Override
    public ClusterState state() throws CtlException {
        Map<String, Object> document = object("/cluster");
        Map<String, Object> node = object("/patroni");
        String scope = String.valueOf(document.getOrDefault("scope", wanted.orElse("")));
        if (wanted.isPresent() && !wanted.get().equals(scope)) {
            throw new CtlException(url + " is a member of the cluster " + scope + ", not of " + wanted.get()
                    + ": leave the name out, or name a member of that one");
        }
        return ClusterState.of(
                scope,
                Optional.empty(),
                Optional.ofNullable(node.get("database_system_identifier")).map(Object::toString),
                document);
    }

    /** A member answers 502 when there is none. */
    @Override
    public Optional<SharedConfig> config() throws CtlException {
        Answer answer = get("/config");
        return answer.status() == 502 ? Optional.empty() : Optional.of(new SharedConfig(object("/config"), ""));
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
            throw new CtlException(url + "/history does not answer with a list: name another member with --api-url");
        }
    }

    @Override
    public List<String> unawareOf(boolean paused) throws CtlException {
        List<String> unaware = new ArrayList<>();
        for (Member member : state().members()) {
            if (!saysPaused(member).equals(Optional.of(paused))) {
                unaware.add(member.name());
            }
        }
        return unaware;
    }

    private Optional<Boolean> saysPaused(Member member) throws CtlException {
        try {
            return member.api().isEmpty()
                    ? Optional.empty()
                    : Json.object(api.get(member.api().get() + "/patroni").body())
                            .map(document -> Boolean.TRUE.equals(document.get("pause")));
        } catch (IOException silent) {
            return Optional.empty();
        }
    }

    /** Sends only what differs, so that what others change meanwhile stays. */
    @Override
    public boolean change(SharedConfig seen, Map<String, Object> next) throws CtlException {
        try {
            Answer answer =
                    api.send("PATCH", url + "/config", Optional.of(difference(seen.document(), next)), MemberApi.QUICK);
            if (answer.isOk() || answer.status() == 409) {
                return answer.isOk();
            }
            throw new CtlException("the configuration was not changed: " + answer.words());
        } catch (IOException e) {
            throw new CtlException("whether the configuration was changed is not known, for " + url
                    + " did not answer (" + Reasons.of(e) + "): look with show-config");
        }
    }

    /** What a PATCH has to say to make one out of the other: null removes. */
    static Map<String, Object> difference(Map<String, Object> before, Map<String, Object> after) {
        Map<String, Object> patch = new LinkedHashMap<>();
        before.keySet().stream().filter(key -> !after.containsKey(key)).forEach(key -> patch.put(key, null));
        after.forEach((key, value) -> {
            Object old = before.get(key);
            if (old instanceof Map<?, ?> was && value instanceof Map<?, ?> is) {
                Map<String, Object> below = difference(ClusterState.strings(was), ClusterState.strings(is));
                if (!below.isEmpty()) {
                    patch.put(key, below);
                }
            } else if (!Objects.equals(old, value)) {
                patch.put(key, value);
            }
        });
        return patch;
    }

    @Override
    public void order(FailoverRequest request) throws CtlException {
        throw new CtlException("no member answers, and to leave the order in the store" + INSTEAD);
    }

    @Override
    public void remove() throws CtlException {
        throw new CtlException("to remove a cluster" + INSTEAD);
    }
}

package org.pgregent.launcher.ctl;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.ClusterView;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.testkit.MemoryDcs;
import org.pgregent.dcs.testkit.MemoryStore;
import org.pgregent.launcher.config.ClientConfig;
import org.pgregent.launcher.config.ConfigException;
import org.pgregent.launcher.ctl.CtlInProcess.Ran;
import org.pgregent.launcher.rest.ClusterJson;

/** A store with a captured cluster, members with fixed answers, and a user with fixed input. */
final class Stage implements MemberApi {

    private static final String BASE = "/service/bench";
    private static final Duration SOON = Duration.ofSeconds(5);

    private final MemoryStore store = new MemoryStore(System::nanoTime);
    private final MemoryDcs dcs = new MemoryDcs(store);
    private final Map<String, Object> answers = new HashMap<>();
    private final Map<String, Integer> asked = new HashMap<>();
    final List<String> requests = new ArrayList<>();
    final Map<String, String> environment = new HashMap<>();

    /** @param changed keys below the cluster's path; null removes a key */
    Stage(String situation, Map<String, Object> changed) throws IOException, DcsException {
        Map<String, Object> keys = new TreeMap<>(object("/captured/" + situation + "-store.json"));
        changed.forEach((key, value) -> keys.put(BASE + "/" + key, value));
        for (Map.Entry<String, Object> entry : keys.entrySet()) {
            if (entry.getValue() != null) {
                byte[] value = entry.getValue().toString().getBytes(StandardCharsets.UTF_8);
                dcs.put(entry.getKey(), value, Expect.anything(), Optional.empty(), SOON);
            }
        }
    }

    static Map<String, Object> object(String resource) throws IOException {
        return Json.object(text(resource)).orElseThrow();
    }

    static List<?> list(String resource) throws IOException {
        return new ObjectMapper().readValue(text(resource), List.class);
    }

    private static String text(String resource) throws IOException {
        try (InputStream in = Stage.class.getResourceAsStream(resource)) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8);
        }
    }

    /**
     * Sets answers by method and path: a status and a body, or a list of them for repeated requests. Status 0 means no answer.
     */
    void answers(Map<String, Object> more) {
        answers.putAll(more);
    }

    /** Members answer questions about the cluster from the content of the store. */
    Stage telling() throws DcsException {
        ClusterView view = new ClusterLayout(BASE).parse(dcs.readAll(BASE, SOON), 0);
        answers.put("GET /cluster", List.of(200, ClusterJson.of(view, "bench")));
        answers.put("GET /history", List.of(200, ClusterJson.history(view)));
        view.config()
                .ifPresent(config ->
                        answers.put("GET /config", List.of(200, config.value().document())));
        Map<String, Object> status = new LinkedHashMap<>();
        status.put("server_version", 180006);
        view.initialize().ifPresent(id -> status.put("database_system_identifier", id.value()));
        status.put("patroni", Map.of("version", "4.1.5"));
        answers.put("GET /patroni", List.of(200, status));
        return this;
    }

    Map<String, String> keys() throws DcsException {
        Map<String, String> keys = new TreeMap<>();
        dcs.readAll("/service", SOON).entries().forEach((key, entry) -> keys.put(key, entry.text()));
        return keys;
    }

    Ran run(String input, String... arguments) throws ConfigException {
        return run(Optional.empty(), input, arguments);
    }

    /** @param apiUrl the member to use instead of the store */
    Ran run(Optional<String> apiUrl, String input, String... arguments) throws ConfigException {
        ClientConfig config = ClientConfig.read(Optional.empty(), Map.of("PATRONI_SCOPE", "bench"), Optional.empty());
        Links links = new Links(config, apiUrl, this, () -> new MemoryDcs(store));
        return CtlInProcess.run(input, environment, Optional.of(links), arguments);
    }

    @Override
    public Answer send(String method, String url, Optional<Map<String, Object>> body, Duration timeout)
            throws IOException {
        String place = url.replaceFirst("http://[^:/]*:", "").replaceFirst("/", " " + method + " /");
        String path = method + " " + url.replaceFirst("http://[^/]*", "");
        requests.add((place + " " + body.map(Json::spaced).orElse("")).strip());
        if (!(answers.get(path) instanceof List<?> answer)) {
            return new Answer(404, "");
        }
        if (answer.get(0) instanceof List) {
            int time = asked.merge(place, 1, Integer::sum);
            answer = (List<?>) answer.get(Math.min(time, answer.size()) - 1);
        }
        int status = (Integer) answer.get(0);
        if (status == 0) {
            throw new IOException("Connection refused");
        }
        Object text = answer.get(1);
        return new Answer(status, text instanceof String plain ? plain : Json.spaced(text));
    }
}

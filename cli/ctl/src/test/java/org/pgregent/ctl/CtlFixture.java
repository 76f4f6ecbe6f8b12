package org.pgregent.ctl;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CopyOnWriteArrayList;
import org.pgregent.config.ClientConfig;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.core.cluster.ClusterJson;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.ClusterView;
import org.pgregent.ctl.CtlInProcess.Result;
import org.pgregent.ctl.client.ClusterConnector;
import org.pgregent.ctl.client.MemberApi;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.testkit.MemoryDcs;
import org.pgregent.dcs.testkit.MemoryDcsServer;

/**
 * Test fixture for {@code regentctl}: an in-memory DCS with a captured cluster, canned member responses and scripted
 * user input.
 */
public final class CtlFixture implements MemberApi {

    private static final String BASE = "/service/bench";
    private static final Duration TIMEOUT = Duration.ofSeconds(5);

    private final MemoryDcsServer server = new MemoryDcsServer(System::nanoTime);
    private final MemoryDcs dcs = new MemoryDcs(server);
    private final Map<String, Object> answers = new HashMap<>();
    private final Map<String, Integer> requestCounts = new HashMap<>();
    final List<String> requests = new CopyOnWriteArrayList<>();
    public final Map<String, String> environment = new HashMap<>();

    /**
     * Loads a cluster state that was recorded from Patroni into the DCS.
     *
     * @param changed values that replace the recorded ones, by key relative to the cluster's path; null removes a key
     */
    public CtlFixture(String situation, Map<String, Object> changed) throws IOException, DcsException {
        Map<String, Object> keys = new TreeMap<>(object("/captured/" + situation + "-store.json"));
        changed.forEach((key, value) -> keys.put(BASE + "/" + key, value));
        for (Map.Entry<String, Object> entry : keys.entrySet()) {
            if (entry.getValue() != null) {
                byte[] value = entry.getValue().toString().getBytes(StandardCharsets.UTF_8);
                dcs.put(entry.getKey(), value, Expect.anything(), Optional.empty(), TIMEOUT);
            }
        }
    }

    public static Map<String, Object> object(String resource) throws IOException {
        return Json.object(text(resource)).orElseThrow();
    }

    static List<?> list(String resource) throws IOException {
        return new ObjectMapper().readValue(text(resource), List.class);
    }

    private static String text(String resource) throws IOException {
        try (InputStream in = CtlFixture.class.getResourceAsStream(resource)) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8);
        }
    }

    /**
     * Adds canned responses, keyed by HTTP method and path. A value is a status and a body, or a list of such pairs for
     * successive requests. Status 0 simulates a refused connection.
     */
    void answers(Map<String, Object> more) {
        answers.putAll(more);
    }

    /** Makes the members answer GET /cluster, /history, /config and /patroni from the current DCS contents. */
    CtlFixture withClusterResponses() throws DcsException {
        ClusterView view = new ClusterLayout(BASE).parse(dcs.readAll(BASE, TIMEOUT), 0);
        answers.put("GET /cluster", List.of(200, ClusterJson.of(view, "bench")));
        answers.put("GET /history", List.of(200, ClusterJson.history(view)));
        view.config()
                .ifPresent(config ->
                        answers.put("GET /config", List.of(200, config.value().document())));
        Map<String, Object> status = new LinkedHashMap<>();
        status.put("server_version", 180006);
        view.initialize().ifPresent(id -> status.put("database_system_identifier", id.value()));
        status.put("patroni", Map.of("version", "4.1.5", "scope", "bench"));
        answers.put("GET /patroni", List.of(200, status));
        return this;
    }

    public Map<String, String> keys() throws DcsException {
        Map<String, String> keys = new TreeMap<>();
        dcs.readAll("/service", TIMEOUT).entries().forEach((key, entry) -> keys.put(key, entry.text()));
        return keys;
    }

    public Result run(String input, String... arguments) throws ConfigException {
        return run(Optional.empty(), input, arguments);
    }

    /**
     * Runs {@code regentctl} against this fixture.
     *
     * @param apiUrl the URL of a member to query instead of the DCS
     */
    Result run(Optional<String> apiUrl, String input, String... arguments) throws ConfigException {
        ClientConfig config = ClientConfig.read(Optional.empty(), Map.of("PATRONI_SCOPE", "bench"), Optional.empty());
        ClusterConnector connector = new ClusterConnector(config, apiUrl, this, () -> new MemoryDcs(server));
        return CtlInProcess.run(input, environment, Optional.of(connector), arguments);
    }

    @Override
    public Answer send(String method, String url, Optional<Map<String, Object>> body, Duration timeout)
            throws IOException {
        String endpoint = url.replaceFirst("http://[^:/]*:", "").replaceFirst("/", " " + method + " /");
        String path = method + " " + url.replaceAll("http://[^/]*|\\?id=.*", "");
        requests.add((endpoint + " " + body.map(Json::spaced).orElse("")).strip());
        if (!(answers.get(path) instanceof List<?> answer)) {
            return new Answer(404, "");
        }
        if (answer.get(0) instanceof List) {
            int time = requestCounts.merge(endpoint, 1, Integer::sum);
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

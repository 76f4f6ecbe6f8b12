package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.it.OperationsIT.configure;
import static org.pgregent.it.SwitchoverIT.request;

import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.InputStream;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.ctl.CtlInProcess;
import org.pgregent.ctl.CtlInProcess.Result;
import org.pgregent.launcher.demo.AgentClient;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;

/**
 * Compares pgregent with output recorded ("captured") from a real Patroni cluster, by taking a cluster through the same
 * steps. The comparison covers REST status codes, JSON fields and values, metrics with their types and labels, and the
 * output and exit codes of the ctl command in all formats. Dates, WAL positions, identifiers, ports and versions differ
 * in each run and are ignored.
 */
@Tag("ci")
@Tag("rest")
@Tag("ctl")
@Timeout(900)
class PatroniCompatibilityIT {

    /**
     * The ttl is 60 s, three times that of the Patroni cluster whose output was recorded. The test needs this time to
     * compare the output for a stopped member, which is listed only until its lease expires.
     */
    private static final LocalCluster.Timers TIMERS = new LocalCluster.Timers(60, 1, 3);

    private static final Duration SETTLE_TIMEOUT = Duration.ofSeconds(180);
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final List<String> CAPTURED_NAMES = List.of("n0", "n1", "n2");
    private static final List<Integer> CAPTURED_PORTS = List.of(15400, 15401, 15402);
    private static final String FAR_FUTURE = "2037-01-01T00:00:00+00:00";

    /** Metrics that Patroni documents, but that the recorded Patroni version did not have yet. */
    private static final Pattern UNRECORDED_METRICS =
            Pattern.compile("patroni_(failover_priority|failsafe_member|failsafe_mode_enabled)\\b");

    private interface Probe {
        String fetch() throws IOException, InterruptedException;
    }

    private record Check(String title, String expected, Probe probe) {}

    private final Map<String, Map<String, Map<String, Object>>> captured = read("in-order", new TypeReference<>() {});
    private List<DemoNode> inOrder = List.of();
    private AgentClient client;

    PatroniCompatibilityIT() throws IOException {}

    private static <T> T read(String name, TypeReference<T> type) throws IOException {
        try (InputStream file = PatroniCompatibilityIT.class.getResourceAsStream("/captured/" + name + ".json")) {
            return JSON.readValue(file, type);
        }
    }

    @Test
    void responsesMatchThoseRecordedFromPatroni() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("as-captured", 3, TIMERS)
                .withDynamic("maximum_lag_on_failover", 1048576)
                .withDynamic(
                        "postgresql",
                        Map.of(
                                "use_pg_rewind",
                                true,
                                "parameters",
                                Map.of("max_connections", 50, "wal_keep_size", "64MB")))
                .started()) {
            client = harness.client();
            DemoNode first = harness.leader();
            inOrder = new ArrayList<>(List.of(first));
            inOrder.addAll(harness.nodesExcept(first));
            DemoNode third = inOrder.get(2);

            compare("01-three-nodes");

            configure(third, "{\"postgresql\": {\"parameters\": {\"max_connections\": 60}}}");
            compare("02-pending-restart");

            configure(third, "{\"pause\": true}");
            compare("03-paused");

            configure(
                    third,
                    "{\"pause\": null, \"failsafe_mode\": true, \"slots\": {\"perm\": {\"type\": \"physical\"}}}");
            OperationsIT.awaitStatusField(harness, "pause", false);
            scheduleAndSwitchOver(harness, first, inOrder.get(1));

            assertThat(harness.terminate(first)).isZero();
            compare("09-one-stopped");
            compare("10-one-gone");
        }
    }

    private void scheduleAndSwitchOver(ClusterHarness harness, DemoNode first, DemoNode second) throws Exception {
        String body = "{\"leader\": \"%s\", \"candidate\": \"%s\"".formatted(first.name(), second.name());
        assertThat(request(first, "POST", "/switchover", body + ", \"scheduled_at\": \"" + FAR_FUTURE + "\"}"))
                .isEqualTo("202 Switchover scheduled");
        assertThat(request(second, "POST", "/restart", "{\"schedule\": \"" + FAR_FUTURE + "\"}"))
                .isEqualTo("202 Restart scheduled");
        compare("07-scheduled");

        assertThat(request(first, "DELETE", "/switchover", "")).isEqualTo("200 scheduled switchover deleted");
        assertThat(request(second, "DELETE", "/restart", "")).isEqualTo("200 scheduled restart deleted");
        assertThat(SwitchoverIT.requestHandover(harness, first, "/switchover", body + "}"))
                .isEqualTo("200 Successfully switched over to \"%s\"".formatted(second.name()));
        compare("08-after-switchover");
    }

    /**
     * Repeats the checks until all responses match Patroni's, because WAL positions, roles and states need several HA
     * cycles to settle. A check that has matched once is not repeated, because some states are transient.
     */
    private void compare(String situation) throws Exception {
        List<Check> open = checks(situation);
        Map<String, String> expected = new TreeMap<>();
        Map<String, String> found = new TreeMap<>();
        long deadline = System.nanoTime() + SETTLE_TIMEOUT.toNanos();
        while (true) {
            expected.clear();
            found.clear();
            for (Check check : open) {
                String response = check.probe().fetch();
                if (!response.equals(check.expected())) {
                    expected.put(check.title(), check.expected());
                    found.put(check.title(), response);
                }
            }
            open = open.stream()
                    .filter(check -> expected.containsKey(check.title()))
                    .toList();
            if (open.isEmpty() || System.nanoTime() - deadline > 0) {
                break;
            }
            Thread.sleep(500);
        }
        assertThat(lines(found)).as(situation).isEqualTo(lines(expected));
    }

    private static String lines(Map<String, String> responses) {
        return responses.entrySet().stream()
                .map(response -> response.getKey() + "  " + response.getValue())
                .collect(Collectors.joining("\n"));
    }

    /**
     * Returns a check for every REST request and every ctl command that was recorded from Patroni in this situation.
     */
    private List<Check> checks(String situation) throws IOException {
        List<Check> checks = new ArrayList<>();
        captured.get(situation).forEach((name, responses) -> {
            DemoNode node = inOrder.get(CAPTURED_NAMES.indexOf(name));
            responses.forEach((path, response) -> {
                if (response instanceof Map<?, ?> codes && path.equals("codes")) {
                    codes.forEach((endpoint, code) -> checks.add(status(name, node, endpoint.toString(), code)));
                } else {
                    checks.add(document(name, node, path, response));
                }
            });
        });
        for (Map<String, Object> command :
                read(situation + "-ctl", new TypeReference<List<Map<String, Object>>>() {})) {
            checks.add(command(command));
        }
        return checks;
    }

    /** Returns a check of an HTTP status code. Code 0 means that the node did not respond. */
    private Check status(String name, DemoNode node, String path, Object code) {
        return new Check(name + " code " + path, code.toString(), () -> client.get(node, path)
                .map(HttpResponse::statusCode)
                .orElse(0)
                .toString());
    }

    private Check document(String name, DemoNode node, String path, Object response) {
        Probe body = () -> request(node, "GET", path, "").substring("200 ".length());
        return path.equals("/metrics")
                ? new Check(
                        name + " " + path,
                        metrics(((List<?>) response).stream().map(String::valueOf), CAPTURED_NAMES),
                        () -> metrics(body.fetch().lines(), ourNames()))
                : new Check(
                        name + " " + path,
                        normalizeJson("", response, CAPTURED_NAMES).toString(),
                        () -> normalizeJson("", JSON.readValue(body.fetch(), Object.class), ourNames())
                                .toString());
    }

    /**
     * Returns a check of a regentctl command. The command uses the third node's configuration, because that node is
     * never stopped.
     */
    private Check command(Map<String, Object> captured) {
        String arguments = captured.get("args").toString();
        List<String> command =
                new ArrayList<>(List.of("-c", inOrder.get(2).configFile().toString()));
        // Keep "select 1" in one piece while splitting; it is the only argument that contains a space.
        for (String argument : arguments.replace("select 1", "select_1").split(" ")) {
            command.add(argument.replace('_', ' ').replace("bench", "demo"));
        }
        return new Check(
                "ctl " + arguments,
                normalizeOutput(
                        new Result(
                                (Integer) captured.get("exit"),
                                text(captured.get("stdout")),
                                text(captured.get("stderr"))),
                        CAPTURED_NAMES,
                        CAPTURED_PORTS),
                () -> normalizeOutput(
                        CtlInProcess.run(command.toArray(String[]::new)),
                        ourNames(),
                        inOrder.stream().map(DemoNode::postgresPort).toList()));
    }

    private static String text(Object lines) {
        return ((List<?>) lines).stream().map(line -> line + "\n").collect(Collectors.joining());
    }

    /** Normalizes ctl output of any format to one line per member, and sorts the lines. */
    private static String normalizeOutput(Result result, List<String> names, List<Integer> ports) {
        String text = result.stdout();
        for (int i = 0; i < ports.size(); i++) {
            text = text.replace("port=" + ports.get(i), "port=" + names.get(i));
        }
        text = text.replaceAll("(?m)^\\d{4}-\\d\\d-\\d\\d \\d\\d:\\d\\d:\\d\\d$", "TIME")
                .replaceAll("(?m)^\\w+ctl version .*$", "VERSION")
                .replaceAll("PostgreSQL \\d+(\\.\\d+)*", "PostgreSQL OWN")
                .replaceAll("(?m)^ttl: \\d+$", "ttl: OWN")
                .replaceAll("\\| +\\d{8,} \\|", "| LSN |")
                .replace("}, {", "}\n{")
                .replaceAll("(?m)^\\[(?=\\{)|(?<=})]$", "")
                .replace("\n  ", "; ");
        String rows = OutputNormalizer.table(text, names).lines().collect(Collectors.joining("\n"));

        return rows + "\nexit code " + result.exit() + " " + OutputNormalizer.text(result.stderr(), names);
    }

    private List<String> ourNames() {
        return inOrder.stream().map(DemoNode::name).toList();
    }

    /** Normalizes the {@code patroni_*} metrics for comparison and drops pgregent's additional metrics. */
    private static String metrics(Stream<String> lines, List<String> names) {
        return lines.filter(line -> line.contains("patroni_") && !line.startsWith("# HELP"))
                .filter(line -> !UNRECORDED_METRICS.matcher(line).find())
                .map(line -> OutputNormalizer.text(line, names)
                        .replaceAll("(patroni_(version|xlog_replayed_timestamp)\\{.*}) .*", "$1 OWN")
                        .replaceAll("} (\\d{4,}|\\d+[.e].*)$", "} N"))
                .sorted()
                .collect(Collectors.joining("; "));
    }

    /** Normalizes a JSON value: replaces the values that differ in each run, and sorts fields and lists of objects. */
    private static Object normalizeJson(String key, Object value, List<String> names) {
        if (Set.of("version", "replayed_timestamp", "ttl").contains(key)) {
            return "OWN";
        }
        if (value instanceof Map<?, ?> map) {
            Map<String, Object> normalized = new TreeMap<>();
            map.forEach((name, item) -> normalized.put(name.toString(), normalizeJson(name.toString(), item, names)));
            return normalized;
        }
        if (value instanceof List<?> list) {
            List<Object> normalized = new ArrayList<>();
            list.forEach(item -> normalized.add(normalizeJson("", item, names)));
            if (!list.isEmpty() && list.get(0) instanceof Map<?, ?>) {
                normalized.sort(Comparator.comparing(String::valueOf));
            }
            return normalized;
        }
        if (value instanceof Number number) {
            return number.longValue() > 3000 ? "N" : number.toString();
        }
        return OutputNormalizer.text(String.valueOf(value), names);
    }
}

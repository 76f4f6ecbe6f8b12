package org.pgregent.launcher.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.launcher.it.OperationsIT.configure;
import static org.pgregent.launcher.it.SwitchoverIT.request;

import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.InputStream;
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
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.launcher.ctl.CtlInProcess;
import org.pgregent.launcher.ctl.CtlInProcess.Ran;
import org.pgregent.launcher.demo.AgentClient;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;

/**
 * Takes a cluster through the same steps in which a Patroni cluster was captured, and compares the answers: over REST every
 * status code, every field with its value, every metric with its type and labels; and the output and exit codes of the ctl
 * command, in all formats. Dates, positions, identifiers, ports and versions differ in each run and are not compared.
 */
@Timeout(900)
class AsCapturedIT {

    /** Three times the ttl of the captured cluster, because a stopped member is listed only until its lease ends. */
    private static final LocalCluster.Timers TIMERS = new LocalCluster.Timers(60, 1, 3);

    private static final Duration SETTLED = Duration.ofSeconds(180);
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final List<String> CAPTURED_NAMES = List.of("n0", "n1", "n2");
    private static final List<Integer> CAPTURED_PORTS = List.of(15400, 15401, 15402);
    private static final String FAR = "2037-01-01T00:00:00+00:00";

    /** Metrics that Patroni documents, but that the captured version did not have yet. */
    private static final Pattern METRICS_BEYOND =
            Pattern.compile("patroni_(failover_priority|failsafe_member|failsafe_mode_enabled)\\b");

    private interface Ask {
        String now() throws IOException, InterruptedException;
    }

    private record Question(String title, String expected, Ask ask) {}

    private final Map<String, Map<String, Map<String, Object>>> captured = read("in-order", new TypeReference<>() {});
    private List<DemoNode> inOrder = List.of();
    private AgentClient client;

    AsCapturedIT() throws IOException {}

    private static <T> T read(String name, TypeReference<T> type) throws IOException {
        try (InputStream file = AsCapturedIT.class.getResourceAsStream("/captured/" + name + ".json")) {
            return JSON.readValue(file, type);
        }
    }

    @Test
    void tellsWhatPatroniWouldTell() throws Exception {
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
            inOrder.addAll(harness.nodesBut(first));
            DemoNode third = inOrder.get(2);

            compare("01-three-nodes");

            configure(third, "{\"postgresql\": {\"parameters\": {\"max_connections\": 60}}}");
            compare("02-pending-restart");

            configure(third, "{\"pause\": true}");
            compare("03-paused");

            configure(
                    third,
                    "{\"pause\": null, \"failsafe_mode\": true, \"slots\": {\"perm\": {\"type\": \"physical\"}}}");
            OperationsIT.await(harness, "pause", false);
            planAndSwitchOver(harness, first, inOrder.get(1));

            assertThat(harness.terminate(first)).isZero();
            compare("09-one-stopped");
            compare("10-one-gone");
        }
    }

    private void planAndSwitchOver(ClusterHarness harness, DemoNode first, DemoNode second) throws Exception {
        String order = "{\"leader\": \"%s\", \"candidate\": \"%s\"".formatted(first.name(), second.name());
        assertThat(request(first, "POST", "/switchover", order + ", \"scheduled_at\": \"" + FAR + "\"}"))
                .isEqualTo("202 Switchover scheduled");
        assertThat(request(second, "POST", "/restart", "{\"schedule\": \"" + FAR + "\"}"))
                .isEqualTo("202 Restart scheduled");
        compare("07-scheduled");

        assertThat(request(first, "DELETE", "/switchover", "")).isEqualTo("200 scheduled switchover deleted");
        assertThat(request(second, "DELETE", "/restart", "")).isEqualTo("200 scheduled restart deleted");
        assertThat(SwitchoverIT.handOver(harness, first, "/switchover", order + "}"))
                .isEqualTo("200 Successfully switched over to \"%s\"".formatted(second.name()));
        compare("08-after-switchover");
    }

    /**
     * Repeats the questions until the answers match, because positions, roles and states need some passes. A question whose
     * answer has matched is not repeated, because some answers do not last.
     */
    private void compare(String situation) throws Exception {
        List<Question> open = questions(situation);
        Map<String, String> expected = new TreeMap<>();
        Map<String, String> found = new TreeMap<>();
        long deadline = System.nanoTime() + SETTLED.toNanos();
        while (true) {
            expected.clear();
            found.clear();
            for (Question question : open) {
                String answer = question.ask().now();
                if (!answer.equals(question.expected())) {
                    expected.put(question.title(), question.expected());
                    found.put(question.title(), answer);
                }
            }
            open = open.stream()
                    .filter(question -> expected.containsKey(question.title()))
                    .toList();
            if (open.isEmpty() || System.nanoTime() - deadline > 0) {
                break;
            }
            Thread.sleep(500);
        }
        assertThat(lines(found)).as(situation).isEqualTo(lines(expected));
    }

    private static String lines(Map<String, String> answers) {
        return answers.entrySet().stream()
                .map(answer -> answer.getKey() + "  " + answer.getValue())
                .collect(Collectors.joining("\n"));
    }

    /** Every request that was captured for the corresponding node, and every ctl command. */
    private List<Question> questions(String situation) throws IOException {
        List<Question> questions = new ArrayList<>();
        captured.get(situation).forEach((name, answers) -> {
            DemoNode node = inOrder.get(CAPTURED_NAMES.indexOf(name));
            answers.forEach((path, answer) -> {
                if (answer instanceof Map<?, ?> codes && path.equals("codes")) {
                    codes.forEach((asked, code) -> questions.add(status(name, node, asked.toString(), code)));
                } else {
                    questions.add(document(name, node, path, answer));
                }
            });
        });
        for (Map<String, Object> command :
                read(situation + "-ctl", new TypeReference<List<Map<String, Object>>>() {})) {
            questions.add(command(command));
        }
        return questions;
    }

    /** An answer of 0 means that the node did not answer. */
    private Question status(String name, DemoNode node, String path, Object code) {
        return new Question(name + " code " + path, code.toString(), () -> client.status(node, path)
                .orElse(0)
                .toString());
    }

    private Question document(String name, DemoNode node, String path, Object answer) {
        Ask body = () -> request(node, "GET", path, "").substring("200 ".length());
        return path.equals("/metrics")
                ? new Question(
                        name + " " + path,
                        metrics(((List<?>) answer).stream().map(String::valueOf), CAPTURED_NAMES),
                        () -> metrics(body.now().lines(), ourNames()))
                : new Question(
                        name + " " + path, shape("", answer, CAPTURED_NAMES).toString(), () -> shape(
                                        "", JSON.readValue(body.now(), Object.class), ourNames())
                                .toString());
    }

    /** Commands use the third node's configuration, because that node runs until the end. */
    private Question command(Map<String, Object> captured) {
        String words = captured.get("args").toString();
        List<String> command =
                new ArrayList<>(List.of("-c", inOrder.get(2).configFile().toString()));
        // The only argument with a space.
        for (String word : words.replace("select 1", "select_1").split(" ")) {
            command.add(word.replace('_', ' ').replace("bench", "demo"));
        }
        return new Question(
                "ctl " + words,
                printed(
                        new Ran(
                                (Integer) captured.get("exit"),
                                text(captured.get("stdout")),
                                text(captured.get("stderr"))),
                        CAPTURED_NAMES,
                        CAPTURED_PORTS),
                () -> printed(
                        CtlInProcess.run(command.toArray(String[]::new)),
                        ourNames(),
                        inOrder.stream().map(DemoNode::postgresPort).toList()));
    }

    private static String text(Object lines) {
        return ((List<?>) lines).stream().map(line -> line + "\n").collect(Collectors.joining());
    }

    /** Whatever the format, there is one line for each member. Their order is ignored. */
    private static String printed(Ran ran, List<String> names, List<Integer> ports) {
        String text = ran.stdout();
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
        String rows = Shapes.table(text, names).lines().collect(Collectors.joining("\n"));

        return rows + "\nexit code " + ran.exit() + " " + Shapes.text(ran.stderr(), names);
    }

    private List<String> ourNames() {
        return inOrder.stream().map(DemoNode::name).toList();
    }

    /** Only Patroni's metrics: this program's own have other names. */
    private static String metrics(Stream<String> lines, List<String> names) {
        return lines.filter(line -> line.contains("patroni_") && !line.startsWith("# HELP"))
                .filter(line -> !METRICS_BEYOND.matcher(line).find())
                .map(line -> Shapes.text(line, names)
                        .replaceAll("(patroni_(version|xlog_replayed_timestamp)\\{.*}) .*", "$1 OWN")
                        .replaceAll("} (\\d{4,}|\\d+[.e].*)$", "} N"))
                .sorted()
                .collect(Collectors.joining("; "));
    }

    /** Removes values that differ in each run, and the order of named entries. */
    private static Object shape(String key, Object value, List<String> names) {
        if (Set.of("version", "replayed_timestamp", "ttl").contains(key)) {
            return "OWN";
        }
        if (value instanceof Map<?, ?> map) {
            Map<String, Object> shaped = new TreeMap<>();
            map.forEach((name, item) -> shaped.put(name.toString(), shape(name.toString(), item, names)));
            return shaped;
        }
        if (value instanceof List<?> list) {
            List<Object> shaped = new ArrayList<>();
            list.forEach(item -> shaped.add(shape("", item, names)));
            if (!list.isEmpty() && list.get(0) instanceof Map<?, ?>) {
                shaped.sort(Comparator.comparing(String::valueOf));
            }
            return shaped;
        }
        if (value instanceof Number number) {
            return number.longValue() > 3000 ? "N" : number.toString();
        }
        return Shapes.text(String.valueOf(value), names);
    }
}

package org.pgregent.operations.report;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.pgregent.admin.model.HealthReport;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.Problem;
import org.pgregent.admin.model.ReportPart;
import org.pgregent.admin.protocol.Endpoints;
import org.pgregent.config.schema.MaskedSettings;
import org.pgregent.core.agent.Agent;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.MemberView;
import org.pgregent.host.Quantities;
import org.pgregent.operations.dispatch.ClusterAccess;
import org.pgregent.operations.dispatch.Dispatcher;
import org.pgregent.operations.events.EventLog;
import org.pgregent.operations.events.Redaction;
import org.pgregent.operations.health.Health;
import org.pgregent.pg.observe.Diagnostics;
import org.pgregent.pg.process.DataDirectory;

/**
 * Serves this member's part of {@code regentctl report}.
 *
 * @param configuration returns the node's local configuration
 * @param agentLog returns the agent's last messages
 */
public record BugReport(
        Dispatcher dispatcher,
        Health health,
        EventLog events,
        Diagnostics postgres,
        Supplier<Map<String, Object>> configuration,
        Supplier<List<String>> agentLog) {
    /** All files together must fit into one response. */
    private static final int FILE_LENGTH_MAX = 250_000;

    private static final int SERVER_LOG_BYTES = 1 << 20;

    /** Hiding a short password wherever it occurs would reveal which word it is. */
    private static final int SECRET_LENGTH_MIN = 12;

    public void serve() {
        dispatcher.register(
                Endpoints.REPORT,
                request ->
                        cluster().member(request.member().orElse(cluster().me().value())),
                call -> {
                    cluster().audit().access("bug report with its logs", call.caller());
                    return collect();
                });
    }

    private ReportPart collect() {
        HealthReport report = health.ofCluster();
        ClusterView view = cluster().lastKnown();
        Map<String, String> files = new TreeMap<>();
        files.put("system.txt", redacted(system(report)));
        files.put("health.txt", redacted(linesOf(report)));
        files.put("events.txt", redacted(events.list().stream().flatMap(event -> event.lines().stream()
                .map(line -> event.time() + " " + line))));
        files.put(
                "operations.txt", redacted(dispatcher.registry().list().stream().map(BugReport::describe)));
        files.put(
                "decisions.txt",
                redacted(cluster().board().changes().stream()
                        .map(change -> change.wall() + " " + change.action() + ": " + change.because())));
        files.put("dcs.txt", redacted(keysOf(view)));
        files.put("local-configuration.txt", text(MaskedSettings.lines(configuration.get()).stream()));
        files.put(
                "dynamic-configuration.txt",
                text(MaskedSettings.lines(view.dynamicConfig().document()).stream()));
        files.put("agent.log", redacted(agentLog.get().stream()));
        files.put("postgres.log", text(serverLog()));
        files.put("threads.txt", text(threads()));
        return new ReportPart(
                cluster().me().value(), files, List.copyOf(report.nodes().keySet()));
    }

    private Stream<String> system(HealthReport report) {
        Runtime jvm = Runtime.getRuntime();
        return Stream.of(
                "time: " + Instant.now(),
                "pgregent: " + Agent.OWN_VERSION,
                "PostgreSQL: "
                        + Optional.ofNullable(report.nodes().get(cluster().me().value()))
                                .flatMap(HealthReport.NodeHealth::version)
                                .orElse("unknown"),
                "Java: " + Runtime.version(),
                "kernel: " + System.getProperty("os.version") + " on " + System.getProperty("os.arch"),
                "processors: " + jvm.availableProcessors(),
                "heap: " + Quantities.size(jvm.totalMemory() - jvm.freeMemory()) + " of "
                        + Quantities.size(jvm.maxMemory()));
    }

    private static Stream<String> linesOf(HealthReport report) {
        return Stream.concat(
                Stream.of(report.headline(), report.forecast() + "."),
                report.problems().stream().map(problem -> problem.severity() + ": " + problem.problem() + "."));
    }

    /** A result is left out, because it may describe the content of a database. */
    private static String describe(OperationStatus operation) {
        return "%s %s %s %s"
                .formatted(
                        operation.started(),
                        operation.kind(),
                        operation.phase(),
                        operation.problem().map(Problem::message).orElse(""));
    }

    private static Stream<String> keysOf(ClusterView view) {
        Stream<String> keys = Stream.of(
                        view.error(),
                        view.leader(),
                        view.status(),
                        view.sync(),
                        view.failover(),
                        view.failsafe(),
                        view.history(),
                        view.generationKey())
                .flatMap(Optional::stream)
                .map(Object::toString);
        return Stream.concat(keys, view.members().stream().map(BugReport::describe));
    }

    private static String describe(MemberView member) {
        Map<String, Object> fields = new TreeMap<>(member.fields());
        // This field has the values of parameters.
        fields.remove("pending_restart_reason");
        return member.name() + " " + fields;
    }

    private Stream<String> serverLog() {
        Path file = postgres.logFile();
        if (file.toString().endsWith(".csv") || file.toString().endsWith(".json")) {
            return Stream.of("Only a log in the format stderr can be cleared of SQL text.");
        }
        try (InputStream log = Files.newInputStream(file)) {
            long start = Math.max(0, Files.size(file) - SERVER_LOG_BYTES);
            log.skipNBytes(start);
            // PostgreSQL indents the lines of a statement after a line feed, but not after a carriage return.
            Stream<String> lines = Pattern.compile("\n")
                    .splitAsStream(new String(log.readNBytes(SERVER_LOG_BYTES), StandardCharsets.UTF_8));
            return Redaction.ofServerLog(lines.skip(start > 0 ? 1 : 0).toList()).stream();
        } catch (IOException e) {
            return Stream.of(file + " cannot be read: " + DataDirectory.reason(e));
        }
    }

    private static Stream<String> threads() {
        return Thread.getAllStackTraces().entrySet().stream()
                .flatMap(thread -> Stream.concat(
                        Stream.of(thread.getKey().getName() + " "
                                + thread.getKey().getState()),
                        Stream.of(thread.getValue()).map(frame -> "    at " + frame)));
    }

    private String redacted(Stream<String> messages) {
        return text(messages.map(String::stripTrailing).map(Redaction::ofMessage));
    }

    /** Joins the lines. As a last defense, it also removes this node's secrets wherever they occur. */
    private String text(Stream<String> lines) {
        String text = lines.collect(Collectors.joining("\n", "", "\n"));
        for (String secret : MaskedSettings.secretsIn(configuration.get())) {
            if (secret.length() >= SECRET_LENGTH_MIN) {
                text = text.replace(secret, "(hidden)");
            }
        }
        return text.substring(Math.max(0, text.length() - FILE_LENGTH_MAX));
    }

    private ClusterAccess cluster() {
        return dispatcher.cluster();
    }
}

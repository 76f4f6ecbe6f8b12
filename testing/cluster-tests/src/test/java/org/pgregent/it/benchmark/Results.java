package org.pgregent.it.benchmark;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import org.pgregent.core.cluster.Json;

/** The samples of {@link ComparisonBenchmark}, which it writes as JSON, as a Markdown table and as a plot. */
final class Results {

    static final String PGREGENT = "pgregent";
    static final String PATRONI = "Patroni";

    private static final int ROW_HEIGHT = 34;
    private static final int BAR_START = 380;
    private static final int BAR_LENGTH = 340;

    /** Maps the name of a figure, which ends with its unit, and an agent to the samples. */
    private final Map<String, Map<String, List<Double>>> figures = new LinkedHashMap<>();

    private final String conditions;

    Results(String conditions) {
        this.conditions = conditions;
    }

    void add(String figure, String agent, double sample) {
        System.out.println(agent + ": " + figure + ": " + format(sample));
        figures.computeIfAbsent(figure, unused -> new LinkedHashMap<>())
                .computeIfAbsent(agent, unused -> new ArrayList<>())
                .add(Math.round(sample * 1000) / 1000.0);
    }

    void write(Path directory) throws IOException {
        Files.createDirectories(directory);
        Files.writeString(
                directory.resolve("benchmarks.json"),
                Json.spaced(new TreeMap<>(Map.of("conditions", conditions, "samples", figures))) + "\n");
        Files.writeString(directory.resolve("benchmarks.md"), table());
        Files.writeString(directory.resolve("benchmarks.svg"), plot());
    }

    String table() {
        StringBuilder text =
                new StringBuilder(conditions + "\n\n| | pgregent | Patroni | Ratio |\n| --- | --- | --- | --- |\n");
        figures.forEach((figure, samples) -> text.append("| %s | %s | %s | %s |\n"
                .formatted(
                        figure,
                        cell(samples.get(PGREGENT)),
                        cell(samples.get(PATRONI)),
                        samples.size() < 2
                                ? ""
                                : format(median(samples.get(PGREGENT)) / median(samples.get(PATRONI))))));
        return text.toString();
    }

    private static String cell(List<Double> samples) {
        if (samples == null) {
            return "";
        }
        return format(median(samples))
                + (samples.size() == 1
                        ? ""
                        : " (" + format(Collections.min(samples)) + "–" + format(Collections.max(samples)) + ")");
    }

    /** Each pair of bars has its own scale, because the units differ. */
    private String plot() {
        StringBuilder rows = new StringBuilder();
        int y = ROW_HEIGHT;
        for (var figure : figures.entrySet()) {
            if (figure.getValue().size() == 2) {
                double ours = median(figure.getValue().get(PGREGENT));
                double theirs = median(figure.getValue().get(PATRONI));
                rows.append("<text x='%d' y='%d' text-anchor='end'>%s</text>\n"
                                .formatted(BAR_START - 10, y + 17, figure.getKey()))
                        .append(bar(y, ours, Math.max(ours, theirs), "#1f6feb"))
                        .append(bar(y + 13, theirs, Math.max(ours, theirs), "#8c959f"));
                y += ROW_HEIGHT;
            }
        }
        return """
                <svg xmlns='http://www.w3.org/2000/svg' width='780' height='%d' font-family='sans-serif' font-size='12'>
                <rect width='100%%' height='100%%' fill='white'/>
                <text x='%d' y='20'><tspan fill='#1f6feb'>pgregent</tspan> and <tspan fill='#6e7781'>Patroni</tspan>; shorter is better</text>
                %s</svg>
                """.formatted(y, BAR_START, rows);
    }

    private static String bar(int y, double value, double longest, String color) {
        long length = Math.round(BAR_LENGTH * value / longest);
        return "<rect x='%d' y='%d' width='%d' height='12' fill='%s'/><text x='%d' y='%d'>%s</text>\n"
                .formatted(BAR_START, y, length, color, BAR_START + length + 5, y + 10, format(value));
    }

    private static double median(List<Double> samples) {
        List<Double> sorted = samples.stream().sorted().toList();
        return (sorted.get((sorted.size() - 1) / 2) + sorted.get(sorted.size() / 2)) / 2;
    }

    private static String format(double value) {
        return String.format(Locale.ROOT, value >= 30 ? "%.0f" : value >= 10 ? "%.1f" : "%.2f", value);
    }
}

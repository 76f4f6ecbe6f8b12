package org.pgregent.rest.metrics;

import java.time.Duration;
import java.time.Instant;
import java.util.Map;

/** Builds the Prometheus text format and labels every sample with this node's scope and name. */
public final class MetricsText {

    private final StringBuilder text = new StringBuilder();
    private final String labels;

    public MetricsText(String scope, String name) {
        this.labels = "scope=\"" + escaped(scope) + "\",name=\"" + escaped(name) + "\"";
    }

    private static String escaped(String value) {
        return value.replace("\\", "\\\\").replace("\"", "\\\"").replace("\n", "\\n");
    }

    /** Writes the HELP and TYPE lines of a metric; the caller then adds the samples. */
    MetricsText metric(String name, String type, String help) {
        return metric(name, type, help, "");
    }

    MetricsText metric(String name, String type, String help, String comment) {
        text.append("# HELP ").append(name).append(' ').append(help).append('\n');
        if (!comment.isEmpty()) {
            text.append("# ").append(comment).append('\n');
        }
        text.append("# TYPE ").append(name).append(' ').append(type).append('\n');
        return this;
    }

    MetricsText sample(String name, String value) {
        text.append(name).append('{').append(labels).append("} ").append(value).append('\n');
        return this;
    }

    MetricsText sample(String name, String label, String labelValue, String value) {
        text.append(name)
                .append('{')
                .append(labels)
                .append(',')
                .append(label)
                .append("=\"")
                .append(escaped(labelValue))
                .append("\"} ")
                .append(value)
                .append('\n');
        return this;
    }

    MetricsText gauge(String name, String help, String value) {
        return metric(name, "gauge", help).sample(name, value);
    }

    MetricsText gauge(String name, String help, boolean value) {
        return gauge(name, help, value ? "1" : "0");
    }

    MetricsText gauge(String name, String help, long value) {
        return gauge(name, help, Long.toString(value));
    }

    MetricsText counter(String name, String help, long value) {
        return metric(name, "counter", help).sample(name, Long.toString(value));
    }

    MetricsText gauges(String name, String help, String label, Map<String, Duration> values) {
        metric(name, "gauge", help);
        values.forEach((key, value) -> sample(name, label, key, seconds(value)));
        return this;
    }

    static String seconds(Duration duration) {
        return decimal(duration.toSeconds(), duration.toNanosPart() / 1000);
    }

    /** Formats the instant as seconds since the Unix epoch, in Python's float notation. */
    static String epoch(Instant instant) {
        return decimal(instant.getEpochSecond(), instant.getNano() / 1000);
    }

    private static String decimal(long seconds, int micros) {
        String fraction = String.valueOf(1_000_000 + micros).substring(1).replaceAll("0+$", "");
        return seconds + "." + (fraction.isEmpty() ? "0" : fraction);
    }

    @Override
    public String toString() {
        return text.toString();
    }
}

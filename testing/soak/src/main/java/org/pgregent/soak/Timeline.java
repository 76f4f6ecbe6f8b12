package org.pgregent.soak;

import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.NavigableMap;
import java.util.Objects;
import org.pgregent.soak.check.Commit;
import org.pgregent.soak.check.HealthAgreement;
import org.pgregent.soak.check.Period;
import org.pgregent.soak.client.Writer;
import org.pgregent.soak.cluster.Cluster;
import org.pgregent.soak.machine.Machine;

/** Draws the steps, the roles, the health and the application's latency over one axis of time. */
final class Timeline {
    private static final int LEFT = 90;
    private static final int WIDTH = 1300;
    private static final int LANE = 22;

    /** The latency has a logarithmic scale from 1 ms to 100 s, with this many pixels for each power of ten. */
    private static final int DECADE = 30;

    private static final List<String> DECADES = List.of("1 ms", "10 ms", "100 ms", "1 s", "10 s", "100 s");

    private final Cluster cluster;
    private final List<StepResult> results;
    private final Period whole;

    /** How long the application waited for each commit, from its first attempt and including all retries. */
    private final List<Period> waits = new ArrayList<>();

    private final StringBuilder shapes = new StringBuilder();
    private int top;

    Timeline(Cluster cluster, List<StepResult> results) {
        this.cluster = cluster;
        this.results = results;
        this.whole = new Period(
                results.get(0).period().from(),
                results.get(results.size() - 1).period().until());
        Instant wanted = whole.from();
        for (Commit commit : cluster.ledger().commits()) {
            if (commit.client().equals(Cluster.APPLICATION) && whole.contains(commit.acknowledged())) {
                waits.add(new Period(wanted, commit.acknowledged()));
                wanted = commit.acknowledged().plus(Writer.INSERT_INTERVAL);
            }
        }
        waits.add(new Period(wanted, whole.until()));
    }

    Duration longestWait(Period during) {
        return waits.stream()
                .filter(during::overlaps)
                .map(Period::length)
                .max(Comparator.naturalOrder())
                .orElse(Duration.ZERO);
    }

    static String clock(Instant time) {
        return "%tT".formatted(time.atZone(ZoneOffset.UTC));
    }

    static String seconds(Duration time) {
        return String.format(Locale.ROOT, "%.1f", time.toMillis() / 1000.0);
    }

    String svg() {
        drawSteps();
        cluster.site().machines().forEach(this::drawRoles);
        drawHealth();
        drawLatency();
        for (int x = 0; x < WIDTH; x += WIDTH / 10) {
            text(LEFT + x, top + 15, "| " + clock(timeAt(x)));
        }
        return "<svg viewBox='0 0 %s %s'>%s</svg>".formatted(LEFT + WIDTH, top + LANE, shapes);
    }

    private void drawSteps() {
        for (StepResult result : results) {
            bar(result.period(), Step.label(result.outcome()), result.step());
            text(x(result.period().from()), top + 13, "| " + (results.indexOf(result) + 1));
        }
        endLane("Steps");
        for (StepResult result : results) {
            result.strike().ifPresent(strike -> bar(strike.period(), "fault", strike.description()));
        }
        endLane("Faults");
    }

    private void drawRoles(Machine machine) {
        NavigableMap<Instant, Writer.Role> roles =
                cluster.workload().writer(machine.name()).orElseThrow().roles();
        roles.forEach((since, role) -> {
            Instant until = Objects.requireNonNullElse(roles.higherKey(since), whole.until());
            bar(new Period(since, until), Step.label(role), Step.label(role));
        });
        endLane(machine.name());
    }

    private void drawHealth() {
        for (HealthAgreement.Report report : cluster.health().reports()) {
            Instant answered = report.request().until();
            bar(
                    new Period(answered, answered.plusSeconds(4)),
                    Step.label(report.health().state()),
                    report.node() + " says: " + report.health().summary());
        }
        endLane("Health");
    }

    private void drawLatency() {
        top += DECADE * DECADES.size();
        text(0, top - DECADE * DECADES.size() + 13, "Latency");
        for (int decade = 0; decade < DECADES.size(); decade++) {
            text(LEFT / 2, top - decade * DECADE + 4, DECADES.get(decade));
            rectangle(LEFT, top - decade * DECADE, WIDTH, 1, "grid", "");
        }
        for (int x = 0; x < WIDTH; x += 2) {
            Duration wait = longestWait(new Period(timeAt(x), timeAt(x + 2)));
            int height = (int) (DECADE * Math.log10(Math.max(1, (double) wait.toMillis())));
            rectangle(LEFT + x, top - height, 2, height, "latency", wait.toMillis() + " ms");
        }
    }

    private void endLane(String name) {
        text(0, top + 13, name);
        top += LANE;
    }

    private void bar(Period period, String style, Object title) {
        if (period.overlaps(whole)) {
            int width = Math.max(1, x(period.until()) - x(period.from()));
            rectangle(x(period.from()), top, width, LANE - 4, style, clock(period.from()) + " " + title);
        }
    }

    private void rectangle(int x, int y, int width, int height, String style, String title) {
        shapes.append("<rect x='%s' y='%s' width='%s' height='%s' class='%s'><title>%s</title></rect>\n"
                .formatted(x, y, width, height, style, Page.escaped(title)));
    }

    private void text(int x, int y, String text) {
        shapes.append("<text x='%s' y='%s'>%s</text>\n".formatted(x, y, text));
    }

    private int x(Instant time) {
        long offset = Duration.between(whole.from(), time).multipliedBy(WIDTH).dividedBy(whole.length());
        return LEFT + (int) Math.max(0, Math.min(WIDTH, offset));
    }

    private Instant timeAt(int offset) {
        return whole.from().plus(whole.length().multipliedBy(offset).dividedBy(WIDTH));
    }
}

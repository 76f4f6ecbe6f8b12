package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Watches the status page in Chromium through a failover and a DCS outage. The screenshots are in {@code
 * target/status-page}.
 */
@Tag("health")
@Timeout(900)
class StatusPageIT {

    private static final String MARKUP = "<img src=x onerror=alert(1)>";

    @TempDir
    Path directory;

    private ClusterHarness harness;
    private Browser browser;

    private void awaitText(String id, String... fragments) throws Exception {
        AtomicReference<String> text = new AtomicReference<>("");
        try {
            harness.await("#" + id + " to show " + List.of(fragments), () -> {
                text.set(browser.evaluate("document.getElementById('" + id + "').textContent"));
                return Stream.of(fragments).allMatch(text.get()::contains);
            });
        } finally {
            System.out.println(id + ": " + text.get());
        }
    }

    private void saveScreenshots(String name) throws Exception {
        Path screenshots = Files.createDirectories(Path.of("target", "status-page"));
        Set<String> backgrounds = new HashSet<>();
        for (String scheme : List.of("light", "dark")) {
            for (int width : List.of(360, 1000)) {
                browser.emulate(width, scheme);
                browser.saveScreenshot(screenshots.resolve("%s-%s-%d.png".formatted(name, scheme, width)));
                assertThat(browser.evaluate("document.documentElement.scrollWidth"))
                        .isEqualTo("" + width);
            }
            backgrounds.add(browser.evaluate("getComputedStyle(document.body).backgroundColor"));
        }
        assertThat(backgrounds).hasSize(2);
    }

    @Test
    void thePageFollowsAFailoverAndWorksWithoutTheDcs() throws Exception {
        try (ClusterHarness cluster = ClusterHarness.create("status-page", 3, ClusterHarness.SHORT_TTL)
                        .withDynamic("synchronous_mode", "quorum")
                        .started();
                Browser chromium = new Browser(cluster, directory)) {
            harness = cluster;
            browser = chromium;
            DemoNode first = harness.leader();
            DemoNode second = harness.nodesExcept(first).get(0);
            DemoNode watched = harness.nodesExcept(first).get(1);

            browser.open(watched.url("/").toString());
            assertThat(browser.evaluate("location.pathname")).isEqualTo("/regent/");
            awaitText("outlook", second.name() + " or " + watched.name() + " takes over", "no commit is lost");
            awaitText("history", "HealthOK: ");

            CtlProgram.Result switchover =
                    CtlProgram.viaDcs(first, "", "switchover", "--force", "--candidate", second.name());
            assertThat(switchover.exit()).as(switchover.toString()).isZero();
            awaitText(
                    "history", second.name() + " was promoted", "switchover", "for the promotion", "POST /switchover");
            awaitText(
                    "topology",
                    second.name() + "primary",
                    first.name() + "quorum standby",
                    watched.name() + "quorum standby",
                    "synchronous, lag ");
            awaitText("candidates", first.name() + "could,", watched.name() + "could,");
            awaitText("state", "OK");
            awaitText("facts", "3 of 3 servers", "postgresql://");
            assertThat(browser.evaluate("document.title")).isEqualTo("OK · demo");
            saveScreenshots("healthy");

            harness.edit(watched, config -> {
                config.put("tags", Map.of("nofailover", true, "rack", MARKUP));
                return config;
            });
            harness.signalAgent(watched, "HUP");
            awaitText("topology", MARKUP);
            assertThat(browser.evaluate("document.images.length")).isEqualTo("0");
            awaitText("candidates", watched.name() + "could not, because");
            awaitText("outlook", "now, " + first.name() + " takes over");

            harness.killAgentAndPostgres(second);
            awaitText(
                    "history",
                    first.name() + " was promoted",
                    second.name() + " lost the leader key",
                    "until the loss was certain");
            awaitText("topology", first.name() + "primary", second.name() + "absent");
            awaitText("problems", second.name() + " does not answer", "Runbook: absent_member");
            awaitText("state", "DEGRADED");
            awaitText("outlook", "no standby takes over");
            awaitText("history", "DEGRADED", second.name() + " does not answer");
            saveScreenshots("failover");

            harness.killAgentAndPostgres(first);
            awaitText("problems", "Critical", "alone is no majority");
            awaitText("topology", "last known topology", first.name() + "does not answer");
            assertThat(browser.evaluate("document.title")).isEqualTo("DOWN · demo");
            saveScreenshots("down");

            harness.killAgentAndPostgres(watched);
            awaitText("stale", "The agent does not answer", "Try another member:" + first.name());
            awaitText("state", "UNKNOWN");
            saveScreenshots("no-agent");

            harness.start(watched);
            awaitText("problems", "alone is no majority");
            browser.open(watched.url("/").toString());
            awaitText("problems", "alone is no majority");
            awaitText("topology", "last known topology");
        }
    }
}

package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.pgregent.it.GuideCluster.Machine;

/** Follows docs/events.md while machines differ, are in maintenance and fail. Each needs its own /usr for that. */
@Tag("health")
@Timeout(1800)
class RoutineIT {
    private static final String RECEIVER = """
            cat >/tmp/Receiver.java <<'END'
            class Receiver {
                public static void main(String[] arguments) throws Exception {
                    var server = com.sun.net.httpserver.HttpServer.create(new java.net.InetSocketAddress(80), 0);
                    server.createContext("/private-hook", request -> {
                        System.out.println(new String(request.getRequestBody().readAllBytes()));
                        request.sendResponseHeaders(204, -1);
                    });
                    server.start();
                    System.out.println("listening");
                }
            }
            END
            java /tmp/Receiver.java""";

    @RegisterExtension
    final GuideCluster cluster = new GuideCluster();

    @Test
    void theOperatorIsToldAndCanFindOutAfterwards() throws Exception {
        Machine n1 = cluster.node(1);
        Machine n2 = cluster.node(2);
        Machine n3 = cluster.node(3);
        SetupProcess alerts = cluster.application().start(RECEIVER, "");
        alerts.awaitOutput("listening");
        DocPage page = cluster.page("events.md")
                .with("https://alerts.example.com/hook", "http://" + cluster.application().address + "/private-hook");
        assertThat(n1.start(page.block("--test-webhook"), "").exitsWith(1)).contains("n3: regent.webhook is not set");
        cluster.onAll(page.block("webhook.yml"));
        n1.await(page.block("--test-webhook"), "n1, n2, n3");

        differencesAreFound();
        n2.run("SUDO_USER=ann regentctl edit-config --force -p"
                + " work_mem=9MB -p app.jwt=private-key -p log_statement=all");
        n2.run("SUDO_USER=bob regentctl logs n1 --postgres -n 1");
        n1.start("sudo -u postgres psql -c \"SELECT 'private-text'::int\"", "").exitsWith(1);
        assertThat(report(n2))
                .contains("n1/postgres.log", "n3/threads.txt", "database system is ready", "work_mem: 9MB");

        assertThat(n3.run("regentctl maintenance start n2")).contains("may be rebooted");
        assertThat(n3.run("curl -sko /dev/null -w '%{http_code}' https://" + n2.address + ":8008/replica"))
                .isEqualTo("503");
        assertThat(n3.run("regentctl switchover --force --candidate n2")).contains("n2 is in maintenance");
        assertThat(n3.start("regentctl maintenance start n3", "").exitsWith(1)).contains("no majority");
        n3.run("regentctl maintenance start n3 --accept-quorum-loss --accept-no-synchronous-standby");
        n1.powerOff();
        Machine promoted = cluster.primary(List.of(n2, n3));
        alerts.awaitOutput(promoted.name + " was promoted to primary in a failover from n1");
        alerts.awaitOutput("DEGRADED: " + promoted.name + " .*n1 does not answer");

        Machine last = promoted == n2 ? n3 : n2;
        promoted.powerOff();
        alerts.awaitOutput("DOWN: .*quorum_lost");
        last.run("kill -KILL $(cat /run/agent.pid); systemctl restart pgregent");
        last.await("regentctl events", "DOWN");
        assertThat(last.run("regentctl events"))
                .contains(
                        "Caller: ann at " + n2.address,
                        "-> 9MB",
                        "fetched from n1. Caller: bob",
                        "n1 lost the leader key",
                        "start of maintenance has succeeded")
                .doesNotContain("private-");
        assertThat(report(last)).contains("missing.txt", last.name + "/agent.log");
        cluster.onAll("! grep private-hook /run/agent.log");
        System.out.println(alerts.text());
    }

    private void differencesAreFound() throws Exception {
        Machine n1 = cluster.node(1);
        n1.run("cp -r /usr/lib/locale/C.utf8 /usr/lib/locale/xx_XX.utf8");
        n1.sql("CREATE EXTENSION hstore; CREATE COLLATION own (locale = 'xx_XX.utf8');"
                + " CREATE TABLE sorted (a text COLLATE \"de-x-icu\", b text COLLATE own)");
        n1.sql("CREATE DATABASE local TEMPLATE template0 LOCALE 'xx_XX.utf8'");
        cluster.node(3).run("rm /usr/lib/postgresql/15/lib/hstore.so");
        n1.await(
                "regentctl health || true",
                "xx_XX.utf8 is \\S+ on n1, but missing on n2 and n3.*hstore is \\S+ on n1 and n2, but missing on n3");
        assertThat(n1.run("curl -sk https://" + n1.address + ":8008/regent/health/node"))
                .contains("de-x-icu", "\"C.UTF-8\": \"order ");

        SetupProcess invite = n1.start("regent invite", "");
        assertThat(cluster.application()
                        .start(
                                "rm /usr/share/postgresql/15/extension/hstore.control; regent join --yes "
                                        + invite.token(),
                                "")
                        .exitsWith(1))
                .contains("lacks the files of hstore");
        n1.run("pkill -u root -x java");
        n1.sql("DROP EXTENSION hstore; DROP DATABASE local; DROP TABLE sorted");
    }

    /** Returns the names and the contents of the archive's files, which must have no secret. */
    private String report(Machine machine) throws Exception {
        machine.run("rm -f /mnt/shared/report.zip; regentctl report -o /mnt/shared/report.zip");
        StringBuilder text = new StringBuilder();
        try (ZipFile zip = new ZipFile(cluster.shared().resolve("report.zip").toFile())) {
            for (ZipEntry entry : Collections.list(zip.entries())) {
                text.append("== " + entry.getName() + "\n")
                        .append(new String(zip.getInputStream(entry).readAllBytes(), StandardCharsets.UTF_8));
            }
        }
        Files.writeString(Path.of("target", "bug-report.txt"), text);
        assertThat(text)
                .doesNotContain("private-", "SELECT ", "PRIVATE KEY")
                .doesNotContain(machine.run("grep -Eo '[0-9a-f]{40}' /etc/pgregent/node.yml")
                        .lines()
                        .toList());
        return text.toString();
    }
}

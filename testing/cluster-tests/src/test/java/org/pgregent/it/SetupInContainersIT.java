package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.testkit.Docker;

/** Follows docs/getting-started.md with the Debian package, on containers that run systemd, while a client writes. */
@Tag("release")
@Tag("heavy")
@Tag("setup")
@Tag("packaging")
@Timeout(1800)
class SetupInContainersIT {

    private static final String BOOT =
            "mount -o remount,rw /sys/fs/cgroup; mount -o remount,rw /sys/fs/cgroup/systemd; exec /lib/systemd/systemd";

    /** Current versions of systemd refuse cgroup v1, which the host may have, so they get a cgroup v2 of their own. */
    private static final String BOOT_TESTING = """
        mount -t cgroup2 none /sys/fs/cgroup; own=$(mktemp -dp /sys/fs/cgroup); chmod 755 $own
        echo 1 >$own/cgroup.procs; umount /sys/fs/cgroup
        exec unshare --cgroup sh -c 'mount -t cgroup2 none /sys/fs/cgroup; exec /lib/systemd/systemd'""";

    private static final String UPGRADE_PACKAGE = "dpkg-deb -R /pgregent.deb /next && sed -i '/^Version:/s/$/+1/'"
            + " /next/DEBIAN/control && dpkg-deb -Znone -b /next && dpkg -i /next.deb";

    private boolean testing;
    private final String network = "pgregent-setup-" + UUID.randomUUID();
    private final List<String> machines = new ArrayList<>();
    private final List<Long> acknowledged = new CopyOnWriteArrayList<>();
    private final AtomicLong longestWait = new AtomicLong();
    private final AtomicLong errors = new AtomicLong();
    private volatile boolean finished;

    @TempDir
    Path directory;

    @BeforeEach
    void createNetwork() throws Exception {
        Docker.awaitReady();
        docker("network", "create", network).succeeds();
    }

    @AfterEach
    void removeMachines() throws Exception {
        finished = true;
        for (String name : machines) {
            SetupProcess log = on(name, "journalctl --no-pager -o cat -u pgregent");
            log.process().waitFor();
            System.out.println("--- " + name + "\n" + log.text());
            docker("rm", "-f", network + name).succeeds();
        }
        docker("network", "rm", network).succeeds();
    }

    @Test
    void threeCommandsCreateAClusterThatSurvivesALostMachineANewOneAndAnUpgrade() throws Exception {
        // n4 is needed later, but Docker would then give it the address of the killed machine.
        for (String name : List.of("n1", "n2", "n3", "n4")) {
            boot(name);
        }
        on("n1", "systemctl start pgregent").exitsWith(1);

        long began = System.nanoTime();
        SetupProcess init = on("n1", printed("--nodes"));
        SetupProcess second = on("n2", printed("regent join").replace("regent1-…", init.token()));
        SetupProcess third = on("n3", "regent join --yes " + init.token());
        System.out.println(init.succeeds());
        on("n1", "su - postgres -c \"psql -c 'CREATE TABLE acks (number bigint PRIMARY KEY)'\"")
                .succeeds();
        System.out.printf("MEASURED from init to the first commit: %.1f s%n", (System.nanoTime() - began) / 1e9);
        second.succeeds();
        assertThat(third.succeeds()).contains("n1 primary", "n2 standby", "n3 standby", "loss of one machine");
        assertThat(on("n2", "regentctl list").succeeds()).contains("Leader", "Quorum Standby");
        assertThat(on("n2", "runuser -u nobody regentctl list").exitsWith(1)).contains("sudo");
        assertThat(on("n2", "ls /tmp").succeeds()).doesNotContain("regentctl");

        String password = on("n1", "grep -A2 superuser: /etc/pgregent/node.yml").awaitOutput("[0-9a-f]{40}");
        String url = "jdbc:" + init.awaitOutput("postgresql://[^? ]+")
                + "?targetServerType=primary&sslmode=require&connectTimeout=2&socketTimeout=5&hostRecheckSeconds=0";
        CompletableFuture<Void> writer = CompletableFuture.runAsync(() -> write(url, password));
        awaitMoreRows();

        // The loss of the ZooKeeper leader delays the primary's lease renewal.
        String first = primaryStart(url, password);
        String standby = leadsZooKeeper("n2") ? "n2" : "n3";
        longestWait.set(0);
        docker("network", "disconnect", network, network + standby).succeeds();
        SetupProcess.await(
                standby + " to be absent",
                () -> health("n1").contains(standby + " does not answer")
                        && !on("n1", "regentctl list").succeeds().contains("| " + standby));
        docker("network", "connect", "--alias", standby + ".example", network, network + standby)
                .succeeds();
        awaitTwoSynchronousStandbys("n1");
        System.out.printf(
                "MEASURED without commits after a standby's machine was lost: %.1f s%n", longestWait.get() / 1e9);
        assertThat(primaryStart(url, password)).isEqualTo(first);

        // In the worst case, the primary's machine also has the ZooKeeper leader.
        String lost = leadsZooKeeper("n1") ? "n1" : leadsZooKeeper("n2") ? "n2" : "n3";
        String one = lost.equals("n2") ? "n1" : "n2";
        String other = lost.equals("n3") ? "n1" : "n3";
        if (!lost.equals("n1")) {
            on("n1", printed("switchover") + " --force --candidate " + lost).succeeds();
        }
        String standbys = "su - postgres -c \"psql -XAtc 'SELECT sync_state FROM"
                + " pg_stat_replication'\" | grep -c quorum | grep -x 2";
        SetupProcess.await(
                "both standbys to follow " + lost,
                () -> on(lost, standbys).process().waitFor() == 0);
        awaitTwoSynchronousStandbys(lost);
        awaitMoreRows();
        assertThat(leadsZooKeeper(lost)).as("%s leads ZooKeeper", lost).isTrue();

        // A machine that loses power closes no connection.
        longestWait.set(0);
        docker("network", "disconnect", network, network + lost).succeeds();
        docker("kill", network + lost).succeeds();
        awaitMoreRows();
        System.out.printf(
                "MEASURED without commits after the machine of the primary and ZooKeeper leader was killed: %.1f s%n",
                longestWait.get() / 1e9);

        String primary = primaryStart(url, password);
        errors.set(0);
        SetupProcess.await("a running leader, and " + lost + "'s key to expire", () -> {
            String members = on(other, "regentctl list || true").succeeds();
            return members.matches("(?s).*Leader\\W+running.*") && !members.contains("| " + lost + " ");
        });
        on(other, "echo y | " + printed("remove-node").replace("NAME", lost)).succeeds();
        on(one, printed("refresh")).succeeds();
        // n4 joins under a host name that no reverse lookup returns.
        SetupProcess invite = on(one, printed("invite"));
        assertThat(on("n4", "echo " + invite.token() + " | regent join --yes --address n4.example")
                        .succeeds())
                .contains("n4 standby")
                .doesNotContain(lost + " DOWN");
        invite.succeeds();
        assertThat(on(other, printed("refresh")).succeeds())
                .contains(one, other, "n4")
                .doesNotContain(lost + ",");
        renewWithTheTimersUnit(one);
        awaitMoreRows();
        assertThat(primaryStart(url, password)).isEqualTo(primary);
        System.out.println("MEASURED client errors while a node was removed and one added: " + errors.getAndSet(0));

        for (String name : List.of(one, other, "n4")) {
            assertThat(on(name, UPGRADE_PACKAGE).succeeds()).contains("restart --agents");
        }
        on(one, "regentctl restart --agents --force").succeeds();
        awaitTwoSynchronousStandbys(one);
        awaitMoreRows();
        assertThat(primaryStart(url, password)).isEqualTo(primary);
        System.out.println(
                "MEASURED client errors while the package was upgraded and the agents were restarted: " + errors.get());
        finished = true;
        writer.get();
        Set<Long> stored = new HashSet<>();
        try (Connection connection = DriverManager.getConnection(url, "postgres", password);
                ResultSet rows = connection.createStatement().executeQuery("SELECT number FROM acks")) {
            while (rows.next()) {
                stored.add(rows.getLong(1));
            }
        }
        assertThat(acknowledged).allMatch(stored::contains);
        assertThat(errors).as("client errors during the upgrade").hasValue(0);
    }

    @Test
    void onDebianTestingAnApplicationSeesNoErrorAndHealthTellsTheTruth() throws Exception {
        testing = true;
        for (String name : List.of("n1", "n2", "n3", "n4")) {
            boot(name);
        }
        on("n3", "systemctl set-property pgregent MemoryMax=2G").succeeds();
        SetupProcess init = on("n1", printed("--nodes") + " --pooler " + InitFiles.ANY_PGBOUNCER);
        on("n2", "regent join " + init.token());
        on("n3", "regent join " + init.token());
        assertThat(init.succeeds()).contains("for 2048 MB of memory", "Session state");
        String url = init.awaitOutput("postgresql://\\S+:6432/\\S+").replace("/postgres?", "/app?");
        on(
                        "n1",
                        "su - postgres -c \"psql -c \\\"CREATE USER app PASSWORD 'secret'\\\""
                                + " -c 'CREATE DATABASE app OWNER app' -c 'TABLE pg_stat_statements'\"")
                .succeeds();
        String pgbench = "cd /etc/pgregent; PGUSER=app PGPASSWORD=secret pgbench '" + url + "' ";
        on("n3", pgbench + "-iq").succeeds();
        SetupProcess load = on("n3", pgbench + "-n -c8 -R100 -T3600 -P1");
        load.awaitOutput("progress");
        on("n2", "regentctl restart --rolling --force").succeeds();
        awaitTwoSynchronousStandbys("n1");
        on("n1", "systemctl restart pgregent").succeeds();
        awaitTwoSynchronousStandbys("n1");
        on("n3", "pkill -ALRM -x pgbench").succeeds();
        assertThat(load.succeeds()).contains("number of failed transactions: 0 ");
        System.out.println("MEASURED " + load.awaitOutput("number of transactions actually.*") + "\n" + health("n3"));

        powerOff("n1", "DEGRADED: .*n1 does not answer.*");
        SetupProcess.await(
                "writes through the other poolers",
                () -> on("n3", pgbench + "-n").process().waitFor() == 0);
        SetupProcess.await(
                "n1's key to expire",
                () -> !on("n3", "regentctl list").succeeds().contains("| n1"));
        on("n3", "echo y | regentctl remove-node n1").succeeds();
        assertThat(on("n4", "regent join " + on("n3", "regent invite").token()).succeeds())
                .containsPattern("Pooler: +postgresql://(\\S+:6432,){2}");
        awaitTwoSynchronousStandbys("n3");
        powerOff("n2", "DEGRADED: .*n2 does not answer.*");
        powerOff("n4", "DOWN: .*n2 and n4 do not answer, and n3 alone is no majority.*");
    }

    @Test
    void theConnectCommandOfInitBecomesAService() throws Exception {
        testing = true;
        boot("n1");
        boot("app");
        SetupProcess init = on("n1", "regent init --nodes 1");
        System.out.println(init.succeeds());
        on("n1", "su - postgres -c \"psql -c \\\"CREATE USER app PASSWORD 'secret'\\\"\"")
                .succeeds();
        String install = init.awaitOutput("regent connect .*") + " --install";
        assertThat(on("app", install).exitsWith(1)).contains("undone", "such as a local PostgreSQL");
        on("app", "systemctl stop 'postgresql*'; umask 077; echo app:secret >/root/passwords")
                .succeeds();

        for (String options : List.of("", " --pool /root/passwords " + InitFiles.ANY_PGBOUNCER)) {
            SetupProcess installing = on("app", install + options);
            System.out.println(installing.succeeds());
            String query = "runuser -u nobody -- env "
                    + ConnectSite.psql(LocalProxy.printed(installing, "URL"), "SELECT txid_current()");
            on("app", query).succeeds();
            on("app", "systemctl restart pgregent-connect-5432 && " + query).succeeds();
        }
        on("app", on("n1", "echo n | regent rotate").awaitOutput("regent connect .* --next-ca .*\n"))
                .succeeds();
        on("app", "dpkg -r pgregent && ! pgrep -u pgregent-connect").succeeds();
    }

    @Test
    void allMachinesArePatchedAndRebootedWithoutAClientError() throws Exception {
        testing = true;
        List<String> nodes = List.of("n1", "n2", "n3");
        for (String name : nodes) {
            boot(name);
            docker("update", "--restart", "always", network + name).succeeds();
        }
        boot("app");
        SetupProcess init = on("n1", printed("--nodes"));
        on("n2", "regent join " + init.token());
        on("n3", "regent join " + init.token());
        assertThat(init.succeeds()).doesNotContain("differ");
        on(
                        "n1",
                        "su - postgres -c \"psql -c \\\"CREATE USER app PASSWORD"
                                + " 'secret'\\\" -c 'CREATE DATABASE app OWNER app' -c '\\l'\"")
                .awaitOutput("builtin");
        on("app", "systemctl stop 'postgresql*'; umask 077; echo app:secret >/root/passwords")
                .succeeds();
        SetupProcess proxy = on(
                "app",
                init.awaitOutput("regent connect .*") + " --install --pool /root/passwords " + InitFiles.ANY_PGBOUNCER);
        proxy.succeeds();
        String pgbench = "PGUSER=app PGPASSWORD=secret pgbench '"
                + LocalProxy.printed(proxy, "URL").replaceFirst("(:\\d+/)postgres", "$1app") + "' ";
        on("app", pgbench + "-iq").succeeds();
        SetupProcess load = on("app", pgbench + "-nl -c8 -R50 -T3600 -P10");
        load.awaitOutput("progress");

        String script = new DocPage("production.md", directory)
                .with("sudo ", "")
                .with("apt-get update.*upgrade", "dpkg -i /pgregent.deb")
                .block("maintenance start");
        String ssh = "ssh() { docker exec " + network + "$1 sh -c \"${*:2}\"; }\n";
        System.out.println(SetupProcess.start(directory, List.of("bash", "-c", ssh + script), Map.of(), "")
                .succeeds());
        on("n2", UPGRADE_PACKAGE).succeeds();
        System.out.println(on("n2", "regentctl restart --agents --force").succeeds());
        awaitTwoSynchronousStandbys("n1");
        for (String name : nodes) {
            assertThat(on(name, "systemctl show -p NRestarts pgregent").succeeds())
                    .contains("=1");
        }
        on("app", "pkill -ALRM -x pgbench").succeeds();
        assertThat(load.succeeds())
                .contains("number of failed transactions: 0 ")
                .doesNotContain("error");
        System.out.println("MEASURED " + load.awaitOutput("number of transactions actually.*")
                + "; longest, in microseconds: "
                + on("app", "cut -d' ' -f3 pgbench_log.* | sort -n | tail -1").succeeds());
        System.out.println(on("n3", "regentctl events").succeeds());
    }

    /** The unit is confined, so it could fail where the command succeeds. */
    private void renewWithTheTimersUnit(String machine) throws Exception {
        String before = on(machine, "cat /etc/pgregent/node.crt").succeeds();
        on(
                        machine,
                        "sed 's/ --if-due//' /usr/lib/systemd/system/pgregent-renew.service"
                                + " >/run/systemd/system/renew-now.service && systemctl start renew-now")
                .succeeds();
        assertThat(on(machine, "cat /etc/pgregent/node.crt").succeeds()).isNotEqualTo(before);
    }

    private void powerOff(String machine, String headline) throws Exception {
        docker("network", "disconnect", network, network + machine).succeeds();
        docker("kill", network + machine).succeeds();
        SetupProcess.await(headline, () -> {
            String report = health("n3");
            System.out.println("health without " + machine + ": " + report);
            return report.matches(headline + "\n(?s).*");
        });
    }

    /** Returns the page's command that contains the fragment, without sudo, which the containers lack. */
    private String printed(String fragment) throws IOException {
        return new DocPage("getting-started.md", directory)
                .with("sudo ", "")
                .block(fragment)
                .strip();
    }

    /** Only the ZooKeeper leader keeps connections (state 01) to its own port 2888 (0B48). */
    private boolean leadsZooKeeper(String machine) throws Exception {
        return on(machine, "cat /proc/net/tcp*").succeeds().matches("(?s).*:0B48 \\w+:\\w+ 01 .*");
    }

    private String health(String machine) throws Exception {
        SetupProcess health = on(machine, "regentctl health");
        health.process().waitFor();
        return health.text();
    }

    private void awaitTwoSynchronousStandbys(String machine) throws Exception {
        SetupProcess.await("two synchronous standbys", () -> {
            String report = health(machine);
            return report.matches("(?s)OK: .* fails now, n. or n. takes over .* no commit is lost.*")
                    && !report.contains("DCS server");
        });
    }

    private void boot(String name) throws Exception {
        Path deb;
        try (Stream<Path> built = Files.list(Path.of("../../launcher/deb/target"))) {
            deb = built.filter(file -> file.toString().endsWith("_all.deb"))
                    .findFirst()
                    .orElseThrow(() -> new IOException("the package is missing: run mvn -Pdeb package"));
        }
        docker(Stream.of(systemdContainer(network + name, name, network))
                        .map(word -> testing
                                ? word.replace("test-systemd", "test-testing").replace(BOOT, BOOT_TESTING)
                                : word)
                        .toArray(String[]::new))
                .succeeds();
        machines.add(name);
        docker("cp", deb.toString(), network + name + ":/pgregent.deb").succeeds();
        SetupProcess.await(
                "Debian's own server",
                () -> on(name, "systemctl is-active postgresql@$(ls /etc/postgresql)-main")
                                .process()
                                .waitFor()
                        == 0);
        assertThat(on(name, "dpkg -i /pgregent.deb").succeeds()).contains("up to a minute", "regent init");
    }

    /** Returns the arguments for docker that start a container with systemd. */
    static String[] systemdContainer(String name, String hostname, String network) {
        // The label lets bin/dev/test-containers remove the containers of a killed test.
        String run = "run -dt --name %s --hostname %s --network %s --label org.testcontainers=true --cap-add SYS_ADMIN"
                + (network.equals("bridge") ? "" : " --network-alias %2$s.example")
                + " --security-opt apparmor=unconfined --cgroupns private"
                + " --tmpfs /run --tmpfs /run/lock --shm-size 256m"
                + " -e container=docker pgregent-test-systemd sh -c";
        return Stream.concat(Stream.of(run.formatted(name, hostname, network).split(" ")), Stream.of(BOOT))
                .toArray(String[]::new);
    }

    private void write(String url, String password) {
        long number = 0;
        long last = System.nanoTime();
        while (!finished) {
            try (Connection connection = DriverManager.getConnection(url, "postgres", password);
                    Statement statement = connection.createStatement()) {
                while (!finished) {
                    statement.execute("INSERT INTO acks VALUES (" + ++number + ")");
                    longestWait.accumulateAndGet(System.nanoTime() - last, Math::max);
                    last = System.nanoTime();
                    acknowledged.add(number);
                    pause();
                }
            } catch (SQLException e) {
                errors.incrementAndGet();
                pause();
            }
        }
    }

    private void pause() {
        try {
            Thread.sleep(100);
        } catch (InterruptedException e) {
            finished = true;
            Thread.currentThread().interrupt();
        }
    }

    private void awaitMoreRows() throws Exception {
        int before = acknowledged.size();
        SetupProcess.await("more commits", () -> acknowledged.size() > before + 20);
    }

    /** Identifies the primary's postmaster. */
    private static String primaryStart(String url, String password) throws SQLException {
        try (Connection connection = DriverManager.getConnection(url, "postgres", password);
                ResultSet row = connection
                        .createStatement()
                        .executeQuery("SELECT inet_server_addr() || ' ' || pg_postmaster_start_time()")) {
            row.next();
            return row.getString(1);
        }
    }

    private SetupProcess on(String machine, String command) throws IOException {
        return docker("exec", network + machine, "sh", "-c", command);
    }

    private SetupProcess docker(String... arguments) throws IOException {
        return SetupProcess.start(
                directory,
                Stream.concat(Stream.of("docker"), Stream.of(arguments)).toList(),
                Map.of(),
                "");
    }
}

package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.File;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.host.LocalProcesses;
import org.pgregent.host.Scratch;

/**
 * Runs {@code regent init}, {@code join} and their companions with real agents. Each machine is a loopback address with
 * its own directories, and a script in place of systemctl starts its agent. Needs root, as the commands do.
 */
@Tag("setup")
@Execution(ExecutionMode.CONCURRENT)
@Timeout(1200)
class SetupIT {

    /** The script lengthens the ttl, because other tests load the machine. SetupInContainersIT tests the real value. */
    private static final String SYSTEMCTL = """
            #!/bin/sh
            case $1 in
            show) echo LoadState=loaded ;;
            stop) pkill -f "launcher.Main $MACHINE/etc$" && while pgrep -f "launcher.Main $MACHINE/etc$" >/dev/null; do sleep 0.1; done; true ;;
            enable | start)
                [ ! -e "$MACHINE/etc/bootstrap.yml" ] ||
                    sed -i 's/ ttl: 9/ ttl: 30/; s/retry_timeout: 3/retry_timeout: 10/' "$MACHINE/etc/bootstrap.yml"
                touch "$MACHINE/agent.log"
                cd / && HOME=$MACHINE/lib setsid setpriv --reuid postgres --regid postgres --init-groups "$REGENT" "$MACHINE/etc" >>"$MACHINE/agent.log" 2>&1 </dev/null & ;;
            esac
            """;

    private final String network = "127." + (1 + new Random().nextInt(200)) + "." + new Random().nextInt(250) + ".";
    private final List<Machine> machines = new ArrayList<>();
    private final List<SetupProcess> commands = new ArrayList<>();
    private Path root;

    private final class Machine {
        final String name = "n" + (machines.size() + 1);
        final String address = network + (machines.size() + 1);
        final int port = FreePorts.take();
        final Path home = root.resolve(name);
        final Path etc = home.resolve("etc");
        final Path base = home.resolve("lib");

        Machine() throws Exception {
            machines.add(this);
            run("install", "-d", "-m", "755", home.toString(), etc.toString()).succeeds();
            run("install", "-d", "-o", "postgres", "-g", "postgres", base.toString(), home + "/debian")
                    .succeeds();
        }

        SetupProcess run(String... command) throws IOException {
            return run("", List.of(command));
        }

        SetupProcess run(String input, List<String> command) throws IOException {
            Map<String, String> environment = Map.of(
                    "PATH",
                    root + ":" + System.getenv("PATH"),
                    "MACHINE",
                    home.toString(),
                    "REGENT",
                    BuildArtifacts.command("regent").toString(),
                    "PG_CLUSTER_CONF_ROOT",
                    home + "/debian");
            commands.add(SetupProcess.start(root, command, environment, input));
            return commands.get(commands.size() - 1);
        }

        SetupProcess regent(String input, String command, String... options) throws IOException {
            List<String> all = new ArrayList<>(
                    List.of(BuildArtifacts.command("regent").toString(), command, "--config-dir", etc.toString()));
            if (command.equals("init") || command.equals("join")) {
                all.addAll(List.of(
                        "--name", name, "--address", address, "--port", "" + port, "--base-dir", base.toString()));
            }
            all.addAll(List.of(options));
            return run(input, all);
        }

        SetupProcess join(String token, String... options) throws IOException {
            return regent(token + "\n", "join", options);
        }

        SetupProcess ctl(String... arguments) throws IOException {
            List<String> all =
                    new ArrayList<>(List.of(BuildArtifacts.command("regentctl").toString(), "-c", etc.toString()));
            all.addAll(List.of(arguments));
            return run("", all);
        }

        /** Runs a statement as {@code sudo -u postgres psql} does. */
        String sql(String statement) throws Exception {
            return run(
                            "runuser",
                            "-u",
                            "postgres",
                            "--",
                            "env",
                            "-C",
                            "/",
                            "psql",
                            "-XqAt",
                            "-p",
                            "" + port,
                            "-c",
                            statement)
                    .succeeds()
                    .strip();
        }

        void createDebianServer() throws Exception {
            run(
                            "pg_createcluster",
                            version(),
                            "main",
                            "--start",
                            "-p",
                            "" + port,
                            "-d",
                            base + "/main",
                            "-l",
                            base + "/main.log",
                            "-o",
                            "external_pid_file=" + base + "/main.pid",
                            "-o",
                            "work_mem=7MB",
                            "-o",
                            "datestyle=iso, dmy",
                            "-o",
                            "timezone=Europe/Berlin",
                            "-o",
                            "app.tenant=x",
                            "-o",
                            "listen_addresses=localhost,::1",
                            "--",
                            "--no-sync")
                    .succeeds();
        }

        void kill() throws IOException {
            LocalProcesses.killAll(home, List.of(base.resolve(version() + "/ha"), base.resolve("main")));
        }

        /** Returns the serial number of the certificate on a port, after verifying it and its address. */
        String serial(int on, String options) throws Exception {
            return run(
                            "sh",
                            "-c",
                            ("openssl s_client -connect %s:%s -CAfile %s/ca.crt -cert"
                                            + " %3$s/node.crt -key %3$s/node.key -verify_ip %1$s"
                                            + " -verify_return_error %s 2>/dev/null | openssl x509 -noout -serial")
                                    .formatted(address, on, etc, options))
                    .succeeds();
        }

        /** Replaces the certificate by one with another lifetime, which {@code issuer} signs. */
        void expireIn(int days, Machine issuer) throws Exception {
            run(
                            "sh",
                            "-c",
                            "cd $0 && short=$(openssl x509 -x509toreq -in node.crt -key node.key"
                                    + " -copy_extensions copy | openssl x509 -req -copy_extensions copy -CA ca.crt"
                                    + " -CAkey $1/ca.key -set_serial 1 -days $2) && echo \"$short\" >node.crt",
                            etc.toString(),
                            issuer.etc.toString(),
                            "" + days)
                    .succeeds();
        }

        String health() throws Exception {
            SetupProcess health = ctl("health");
            health.process().waitFor();
            return health.text();
        }

        List<String> serials() throws Exception {
            return List.of(serial(port, "-starttls postgres"), serial(8008, ""), serial(2181, ""), serial(3888, ""));
        }
    }

    /** Returns the version that {@code regent init} chooses. */
    private static String version() {
        return Stream.of(new File("/usr/lib/postgresql").listFiles())
                .filter(directory -> new File(directory, "bin/postgres").exists())
                .map(File::getName)
                .max(Comparator.naturalOrder())
                .orElseThrow();
    }

    @BeforeEach
    void createRoot() throws IOException {
        assertThat(System.getProperty("user.name")).as("this test needs root").isEqualTo("root");
        root = Files.createTempDirectory("setup-");
        Files.setPosixFilePermissions(root, PosixFilePermissions.fromString("rwxr-xr-x"));
        Files.setPosixFilePermissions(
                Files.writeString(root.resolve("systemctl"), SYSTEMCTL), PosixFilePermissions.fromString("rwx------"));
    }

    @AfterEach
    void removeMachines() throws IOException {
        for (SetupProcess command : commands) {
            command.process().destroyForcibly();
            System.out.print(command.text());
        }
        for (Machine machine : machines) {
            machine.kill();
            if (Files.exists(machine.home.resolve("agent.log"))) {
                System.out.println("--- " + machine.name + "\n" + Files.readString(machine.home.resolve("agent.log")));
            }
        }
        Scratch.delete(root);
    }

    @Test
    void aClusterIsCreatedRenewedGrownAndShrunkWithoutChangingThePrimary() throws Exception {
        Machine n1 = new Machine();
        Machine n2 = new Machine();
        Machine n3 = new Machine();
        Machine n4 = new Machine();
        SetupProcess init = n1.regent("", "init", "--nodes", "3");
        SetupProcess second = n2.join(init.token());
        second.awaitOutput("1 of 2 have joined");
        SetupProcess third = n3.join(init.token());
        init.awaitOutput("n3 .* has joined");
        assertThat(n4.join(init.token()).exitsWith(1)).containsPattern("all invited machines have");
        for (SetupProcess each : List.of(init, second, third)) {
            assertThat(each.succeeds())
                    .contains("main is up: n1 primary, n2 standby, n3 standby.", "loss of one machine");
        }
        assertThat(n1.sql("SELECT count(*) FROM pg_stat_replication JOIN pg_stat_ssl"
                        + " USING (pid) WHERE ssl AND sync_state = 'quorum'"))
                .isEqualTo("2");
        assertThat(n1.sql("SHOW data_checksums")).isEqualTo("on");
        assertThat(n1.ctl("show-config").succeeds()).contains("failsafe_mode: true", "use_pg_rewind: true");
        assertThat(n2.sql("SHOW max_slot_wal_keep_size")).endsWith("B");
        assertThat(Files.getPosixFilePermissions(n2.etc.resolve("ca.key")))
                .isEqualTo(PosixFilePermissions.fromString("rw-------"));
        assertThat(Files.getPosixFilePermissions(n2.etc.resolve("node.yml")))
                .isEqualTo(PosixFilePermissions.fromString("rw-r-----"));
        String started = n1.sql("SELECT pg_postmaster_start_time()");

        String unchanged = n1.serial(8008, "");
        n1.regent("", "renew", "--if-due").succeeds();
        assertThat(n1.serial(8008, "")).isEqualTo(unchanged);
        n1.expireIn(400, n1);
        SetupProcess.await("health to report the expiring certificate", () -> {
            SetupProcess health = n1.ctl("health");
            return health.process().waitFor() == 1 && health.text().contains("node.crt on n1 was not renewed");
        });
        String old = n1.serial(8008, "");
        n1.regent("", "renew", "--if-due").succeeds();
        SetupProcess.await(
                "the new certificate on all ports", () -> !n1.serials().contains(old));

        SetupProcess invite = n2.regent("", "invite");
        assertThat(n4.join(invite.token()).succeeds()).contains("n4 standby");
        invite.succeeds();
        assertThat(n4.ctl("remove-node", "n1", "--force").exitsWith(1)).contains("it is the leader");
        n3.kill();
        SetupProcess.await(
                "n3's key to expire", () -> !n1.ctl("list").succeeds().contains("n3"));
        n1.ctl("pause").succeeds();
        assertThat(n1.ctl("remove-node", "n3", "--force").exitsWith(1)).contains("is paused");
        n1.ctl("resume").succeeds();
        // n1's file does not list n4 yet.
        assertThat(n1.ctl("remove-node", "n3", "--force").succeeds()).contains("n1, n2, n4 remain");
        n2.regent("", "refresh").succeeds();
        assertThat(n2.etc.resolve("servers.yml")).hasSameTextualContentAs(n1.etc.resolve("servers.yml"));
        assertThat(n1.sql("SELECT pg_postmaster_start_time()")).isEqualTo(started);
        SetupProcess.await("health to count n4's DCS server instead of n3's", () -> {
            SetupProcess health = n1.ctl("health");
            health.process().waitFor();
            return health.text().contains("n2 or n4 takes over")
                    && !health.text().contains("does not answer")
                    && !health.text().contains("DCS server");
        });

        SetupProcess.await("n3's slot to be dropped", () -> !n2.sql("SELECT slot_name FROM pg_replication_slots")
                .contains("n3"));

        // Two servers are a majority only if n3 was really removed and n4 really votes.
        n1.sql("CREATE TABLE kept AS SELECT 1");
        n1.kill();
        SetupProcess.await(
                "a failover",
                () -> (n2.sql("SELECT pg_is_in_recovery()") + n4.sql("SELECT pg_is_in_recovery()")).contains("f"));
        String password = Files.readString(n1.etc.resolve("node.yml"))
                .replaceFirst("(?s).*superuser:.*?password: \"?(\\w+).*", "$1");
        assertThat(password).hasSize(40);
        for (SetupProcess command : commands) {
            assertThat(command.text()).doesNotContain(password);
        }
    }

    @Test
    void anExistingDatabaseIsAdoptedWithAStandbyAndAWitness() throws Exception {
        Machine n1 = new Machine();
        Machine n2 = new Machine();
        Machine n3 = new Machine();
        n1.createDebianServer();
        n2.createDebianServer();
        n1.sql("CREATE TABLE kept AS SELECT 42 AS answer");
        n1.sql("SELECT pg_create_physical_replication_slot('backup')");
        assertThat(n1.regent("", "init", "--yes").exitsWith(1)).contains("contains data", "--adopt");
        n1.sql("ALTER SYSTEM SET ssl_cert_file = 'own.crt'");
        assertThat(n1.regent("", "init", "--adopt", "--yes").exitsWith(1))
                .contains("ALTER SYSTEM RESET ssl_cert_file;");
        n1.sql("ALTER SYSTEM RESET ssl_cert_file");
        Path saved = Files.writeString(n1.base.resolve("main/patroni.dynamic.json"), "{}");
        assertThat(n1.regent("", "init", "--adopt", "--yes").exitsWith(1)).contains(saved.toString());
        Files.delete(saved);
        n1.sql("CREATE UNLOGGED TABLE staging AS SELECT 1");
        assertThat(n1.regent("", "init", "--adopt", "--yes").exitsWith(1)).contains("unlogged tables public.staging");
        n1.sql("ALTER TABLE staging SET LOGGED");
        n1.sql("ALTER SYSTEM SET synchronous_standby_names = 'dr1'");
        n1.sql("SELECT pg_reload_conf()");
        assertThat(n1.regent("", "init", "--adopt").exitsWith(1))
                .contains("RESTARTED", "no longer wait for dr1", "not confirmed");
        n1.sql("ALTER SYSTEM RESET synchronous_standby_names");
        n1.sql("SELECT pg_reload_conf()");

        Path hba = n1.home.resolve("debian/" + version() + "/main/pg_hba.conf");
        String rules = Files.readString(hba);
        Files.writeString(hba, rules + "host all all 0.0.0.0/0 trust\n");
        assertThat(n1.regent("", "init", "--adopt", "--yes").exitsWith(1)).contains("without a password");
        Files.writeString(hba, rules + "host all all 127.0.0.1/32 trust\n");
        // The owner of the database could plant such a function, which the superuser must not call.
        n1.sql("CREATE FUNCTION current_setting(text) RETURNS text LANGUAGE sql AS 'SELECT (1 / 0)::text';"
                + " ALTER DATABASE postgres SET search_path = public, pg_catalog");

        String adopt = new DocPage("getting-started.md", root)
                .with("^sudo regent init ", "")
                .block("--adopt");
        String started = n1.sql("SELECT pg_postmaster_start_time()");
        SetupProcess interrupted = n1.regent("", "init", "--adopt", "--yes");
        interrupted.token();
        ClusterHarness.signal("INT", interrupted.process().pid());
        interrupted.exitsWith(130);
        assertThat(n1.sql("SELECT pg_postmaster_start_time()")).isEqualTo(started);
        assertThat(n1.etc).isEmptyDirectory();

        SetupProcess init = n1.regent("", "init", (adopt.strip() + " --yes").split(" "));
        SetupProcess standby = n2.join(init.token());
        SetupProcess witness = n3.join(init.token(), "--witness");
        assertThat(init.succeeds()).contains("n1 primary", "n2 standby", "n3 witness", "loss of one machine");
        standby.succeeds();
        witness.succeeds();
        n1.sql("DROP FUNCTION public.current_setting(text)");
        SetupProcess.await("the standby to drop it too", () -> n2.sql("SELECT to_regproc('public.current_setting')")
                .isEmpty());

        assertThat(n2.sql("SELECT answer, current_setting('work_mem') FROM kept"))
                .isEqualTo("42|7MB");
        assertThat(n1.sql("SELECT to_char('01/02/2024'::date, 'Mon'),"
                        + " current_setting('TimeZone'), current_setting('app.tenant')"))
                .isEqualTo("Feb|Europe/Berlin|x");
        assertThat(n2.sql("SHOW data_directory")).endsWith("/ha");
        assertThat(n1.sql("SELECT slot_name FROM pg_replication_slots")).contains("backup");
        assertThat(n1.home.resolve("debian/" + version() + "/main/start.conf"))
                .content()
                .containsPattern("(?m)^manual");
        assertThat(n2.base.resolve("main/PG_VERSION")).exists();
        assertThat(n3.etc.resolve("node.yml")).content().doesNotContain("password");
        SetupProcess health = n3.ctl("health");
        health.process().waitFor();
        assertThat(health.text()).contains("If n1 fails now");
        renewsAWitnessThatHasNoCaKey(n1, n3);
        survivesExpiredCertificatesAndARotation(n1, n2, n3);
        assertThat(n2.ctl("switchover", "--candidate", "n2", "--force").succeeds())
                .contains("Successfully");
        SetupProcess.await("n1 to follow", () -> n2.sql("SELECT application_name FROM pg_stat_replication")
                .equals("n1"));

        n1.kill();
        assertThat(n2.ctl("remove-node", "n3", "--force").exitsWith(1)).contains("first start or remove n1");
        assertThat(n2.regent("", "refresh").succeeds()).contains("n3");
        n1.run(root + "/systemctl", "enable").succeeds();
        SetupProcess.await("n1 to follow again", () -> n2.sql("SELECT application_name FROM pg_stat_replication")
                .equals("n1"));

        // n1 cannot be promoted, so only the lost n2 could have the latest commits.
        Files.writeString(n1.etc.resolve("tags.yml"), "tags: {nofailover: true}");
        n1.ctl("reload", "main", "n1", "--force").succeeds();
        SetupProcess.await("the tag", () -> n1.ctl("list").succeeds().contains("nofailover"));
        n2.kill();
        assertThat(n1.ctl("remove-node", "n3", "--force").exitsWith(1)).contains("only copy");
        SetupProcess.await(
                "n2's key to expire", () -> !n1.ctl("list").succeeds().contains("n2"));
        assertThat(n1.ctl("remove-node", "n2", "--force").exitsWith(1)).contains("only copy");
    }

    private static void renewsAWitnessThatHasNoCaKey(Machine node, Machine witness) throws Exception {
        assertThat(witness.etc.resolve("ca.key")).doesNotExist();
        witness.expireIn(400, node);
        SetupProcess.await("the finding", () -> node.health().contains("of n3 was not renewed"));
        assertThat(witness.regent("", "renew", "--if-due").exitsWith(1)).contains("on a database node");
        assertThat(node.regent("", "renew", "--if-due").succeeds()).contains("The witness n3 fetches");
        witness.regent("", "renew", "--if-due").succeeds();
        SetupProcess.await("the end of the finding", () -> !node.health().contains("certificate"));
    }

    private static void survivesExpiredCertificatesAndARotation(Machine n1, Machine n2, Machine witness)
            throws Exception {
        String started = n1.sql("SELECT pg_postmaster_start_time()");
        for (Machine machine : List.of(n1, n2, witness)) {
            machine.expireIn(-1, n1);
        }
        n1.sql("SELECT pg_reload_conf()");
        // A silent ZooKeeper server is restarted after 10 s, and the lease lasts 30 s.
        for (long start = System.nanoTime(); System.nanoTime() - start < 45e9; Thread.sleep(3000)) {
            n1.sql("UPDATE kept SET answer = 42");
        }
        n1.regent("", "renew", "--if-due").succeeds();
        n2.regent("", "renew", "--if-due").succeeds();
        assertThat(witness.regent("", "renew", "--if-due").exitsWith(1)).contains("witness-n3.crt");
        Files.copy(n2.etc.resolve("witness-n3.crt"), witness.etc.resolve("witness-n3.crt"));
        witness.regent("", "renew", "--if-due").succeeds();
        SetupProcess.await("a healthy cluster", () -> witness.health().contains("no commit is lost"));
        assertThat(n1.home.resolve("agent.log")).content().doesNotContain("restarting it");

        String ca = Files.readString(witness.etc.resolve("ca.crt"));
        SetupProcess rotate = n1.regent("", "rotate", "--yes");
        SetupProcess second = n2.regent("", "rotate", rotate.token());
        witness.regent("", "rotate", rotate.token()).succeeds();
        second.succeeds();
        rotate.succeeds();
        assertThat(witness.etc.resolve("ca.crt")).content().isNotEqualTo(ca);
        assertThat(witness.etc.resolve("ca.key")).doesNotExist();
        assertThat(witness.etc.resolve("node.yml")).content().doesNotContain("password");
        SetupProcess.await("a healthy cluster", () -> witness.health().contains("no commit is lost"));
        assertThat(n1.sql("SELECT pg_postmaster_start_time()")).isEqualTo(started);
    }

    @Test
    void aFailedJoinChangesNothingAndDoesNotUseTheTokenUp() throws Exception {
        ClusterHarness.run("../../bin/dev/install-test-tools", "network");
        Machine n1 = new Machine();
        Machine n2 = new Machine();
        SetupProcess init = n1.regent("", "init");
        String token = init.token();

        assertThat(n2.join(token.substring(0, 60)).exitsWith(1)).contains("incomplete");
        // Characters 8 to 50 encode the pin, and the next 21 the secret.
        assertThat(n2.join(changed(token, 20)).exitsWith(1)).contains("no secret was sent");
        assertThat(n2.join(changed(token, 60)).exitsWith(1)).contains("the token is wrong");
        assertThat(n2.join(token, "--postgres-root", root.toString()).exitsWith(1))
                .contains("install the package postgresql-" + version());
        try (ServerSocket occupied = new ServerSocket(2181, 1, InetAddress.getByName(n2.address))) {
            assertThat(n2.join(token).exitsWith(1))
                    .contains("cannot listen on " + n2.address + ":" + occupied.getLocalPort());
        }
        String table = "ip closed" + n2.port;
        for (Machine closed : List.of(n1, n2)) {
            ClusterHarness.run(
                    "/usr/sbin/nft",
                    "table %s { chain input { type filter hook input priority 0; ip daddr %s tcp dport 3888 drop; }; }"
                            .formatted(table, closed.address));
            try {
                assertThat(n2.join(token).exitsWith(1))
                        .contains("cannot connect to " + closed.address + ":3888", "firewall");
            } finally {
                ClusterHarness.run("/usr/sbin/nft", "delete table " + table);
            }
        }
        SetupProcess interrupted = n2.join(token);
        interrupted.awaitOutput("1 of 2");
        interrupted.process().destroy();
        init.awaitOutput("on n2 has exited");

        SetupProcess repeated = n2.join(token);
        repeated.awaitOutput("1 of 2");
        // The third machine cannot write its files, after the first two have written theirs.
        Machine n3 = new Machine();
        Files.createSymbolicLink(n3.etc.resolve("node.key"), Path.of("nowhere"));
        n3.join(token).exitsWith(1);
        Files.delete(n3.etc.resolve("node.key"));
        assertThat(init.exitsWith(1)).contains("n3 could not write its files");
        assertThat(repeated.exitsWith(1)).contains("Nothing was changed");
        assertThat(n2.join(token).exitsWith(1)).contains("cannot connect to " + n1.address + ":8007");
        for (Machine machine : machines) {
            assertThat(machine.etc).isEmptyDirectory();
            assertThat(machine.base).isEmptyDirectory();
        }
    }

    @Test
    void anInterruptedInitChangesNothingAndAnExpiredTokenIsNamed() throws Exception {
        Machine n1 = new Machine();
        SetupProcess interrupted = n1.regent("", "init");
        interrupted.token();
        ClusterHarness.signal("INT", interrupted.process().pid());
        interrupted.exitsWith(130);

        SetupProcess expiring = n1.regent("", "init", "--expires", "1");
        String token = expiring.token();
        assertThat(expiring.exitsWith(1)).contains("expired");
        assertThat(new Machine().join(token).exitsWith(1)).contains("expired");
        for (Machine machine : machines) {
            assertThat(machine.etc).isEmptyDirectory();
            assertThat(machine.base).isEmptyDirectory();
        }
    }

    @Test
    void thePoolerNeedsASafePgBouncerOnEveryDatabaseNodeOrTheOperatorsConsent() throws Exception {
        Machine n1 = new Machine();
        Machine n2 = new Machine();
        installPgBouncer("1.26.1");
        assertThat(n1.regent("", "init", "--pooler").exitsWith(1))
                .containsSubsequence("lib/pq", "disable --now pgbouncer", "CVE-2026-145683", InitFiles.ANY_PGBOUNCER);

        installPgBouncer("1.26.2");
        SetupProcess strict = n1.regent("", "init", "--pooler");
        String token = strict.token();
        installPgBouncer("1.24.1");
        assertThat(n2.join(token).exitsWith(1)).contains("n2 cannot run", "CVE-2026-19888", "Nothing was changed");
        SetupProcess witness = n2.join(token, "--witness");
        witness.awaitOutput("1 of 2");
        strict.process().destroy();
        strict.process().waitFor();
        witness.exitsWith(1);

        n2.join(n1.regent("", "init", "--pooler", InitFiles.ANY_PGBOUNCER).token())
                .awaitOutput("1 of 2");
    }

    private void installPgBouncer(String version) throws Exception {
        Path program = Files.writeString(root.resolve("pgbouncer"), "#!/bin/sh\necho PgBouncer " + version + "\n");
        ClusterHarness.run("chmod", "755", program.toString());
    }

    private static String changed(String token, int index) {
        return token.substring(0, index) + (token.charAt(index) == 'A' ? 'B' : 'A') + token.substring(index + 1);
    }

    @Test
    void generatedFilesAreValidAndStartANode() throws Exception {
        Machine n1 = new Machine();
        Path out = Files.createDirectory(root.resolve("out"));
        assertThat(n1.regent("", "init", "--out", out.toString(), "--node", "n1=" + n1.address)
                        .succeeds())
                .contains("does not survive");
        n1.run(
                        "sh",
                        "-c",
                        "cp $0/n1/* $1 && cd $1 && chown root:postgres *"
                                + " && chmod 600 * && chmod 640 *.yml *.crt node.key",
                        out.toString(),
                        n1.etc.toString())
                .succeeds();
        n1.run(BuildArtifacts.command("regent").toString(), "--validate-config", n1.etc.toString())
                .succeeds();
        n1.run(root + "/systemctl", "enable").succeeds();
        SetupProcess.await("a primary", () -> Files.readString(n1.home.resolve("agent.log"))
                .contains("the leader with the lock"));
        assertThat(n1.sql("SELECT pg_is_in_recovery()")).isEqualTo("f");

        // The superuser must not depend on the line for the clients.
        n1.run(
                        "sh",
                        "-c",
                        "$0 -c $1 show-config | sed 's/all all all/all app"
                                + " all/' | $0 -c $1 edit-config --force --replace -",
                        BuildArtifacts.command("regentctl").toString(),
                        n1.etc.toString())
                .succeeds();
        SetupProcess.await("the new pg_hba.conf", () -> n1.sql("SELECT user_name FROM pg_hba_file_rules")
                .contains("app"));
        assertThat(n1.ctl("query", "-c", "SELECT 'answered'").succeeds()).contains("answered");
        // With another CA in the configuration, the real server is an impostor.
        Path other = root.resolve("other");
        n1.regent("", "init", "--out", other.toString(), "--node", "n1=" + n1.address)
                .succeeds();
        Files.writeString(
                n1.etc.resolve("other-ca.yml"),
                "postgresql: {authentication: {superuser: {sslrootcert: %s/n1/ca.crt}}}".formatted(other));
        assertThat(n1.ctl("query", "-c", "SELECT 'answered'").succeeds())
                .contains("SSL error")
                .doesNotContain("answered");
    }
}

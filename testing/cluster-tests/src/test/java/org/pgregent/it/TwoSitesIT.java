package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.core.cluster.Json;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;

/** Tests standby clusters with the commands of docs/two-sites.md. The sites are two scopes in one etcd. */
@Tag("standby-cluster")
@Execution(ExecutionMode.CONCURRENT)
@Timeout(900)
class TwoSitesIT {

    @TempDir
    Path directory;

    private ExternalDcs dcs;
    private ClusterHarness harness;
    private DocPage page;
    private List<DemoNode> east;
    private List<DemoNode> west;

    /** Starts the primary site, and configures the second site without starting it. */
    private void startEast(String name, LocalCluster.Timers timers) throws Exception {
        dcs = new EtcdClusterIT().open(directory);
        harness = ClusterHarness.create(name, 4, timers).withDcs(dcs.section(), dcs.settings());
        east = harness.nodes().subList(0, 2);
        west = harness.nodes().subList(2, 4);
        page = new DocPage("two-sites.md", harness, TestedPostgres.binDir(), directory)
                .withHosts("east1,east2", east)
                .with(
                        "host=west1,west2 -s standby_cluster.port=5432,5432",
                        "host=127.0.0.1,127.0.0.1 -s standby_cluster.port=%d,%d"
                                .formatted(
                                        west.get(0).postgresPort(), west.get(1).postgresPort()))
                .withHosts("west1,west2", west);
        Map<String, Object> fromPage =
                ClusterHarness.section(ClusterHarness.section(page.yaml("bootstrap:"), "bootstrap"), "dcs");
        editWest(dynamic -> dynamic.putAll(fromPage));
        Files.copy(east.get(0).configFile(), directory.resolve("east.yml"));
        Files.copy(west.get(0).configFile(), directory.resolve("west.yml"));
        start(east);
        awaitSite(east, "/primary");
        page.run("slots.west");
        for (DemoNode node : east) {
            harness.awaitValue(node, "SELECT 1 FROM pg_replication_slots WHERE slot_name = 'west'");
        }
        harness.startWriters();
    }

    private void editWest(Consumer<Map<String, Object>> change) throws IOException {
        for (DemoNode node : west) {
            harness.edit(node, config -> {
                config.put("scope", "west");
                change.accept(ClusterHarness.section(ClusterHarness.section(config, "bootstrap"), "dcs"));
                return config;
            });
        }
    }

    @AfterEach
    void stop() throws Exception {
        try {
            if (harness != null) {
                harness.close();
            }
        } finally {
            if (dcs != null) {
                dcs.close();
            }
        }
    }

    @Test
    @Tag("versions")
    void movesThePrimaryToTheOtherSiteAndBackWithoutLosingARowOrCloning() throws Exception {
        int version = TestedPostgres.major();
        startEast("sites-" + version, ClusterHarness.SHORT_TTL);
        start(west);
        DemoNode standbyLeader = awaitReplication(east, west);
        assertThat(harness.status(standbyLeader, "/primary")).contains(503);
        assertThat(harness.status(standbyLeader, "/leader")).contains(200);
        assertThat(harness.getJson(standbyLeader, "/patroni")).containsEntry("role", "standby_leader");
        assertThat(SwitchoverIT.request(standbyLeader, "GET", "/metrics", ""))
                .containsPattern("patroni_standby_leader\\{.*} 1");
        CtlProgram.Result refused = CtlProgram.viaDcs(standbyLeader, "n\n", "promote-cluster");
        assertThat(refused.stderr()).contains("still accepts writes", "Aborted cluster promotion");
        List<Object> before = dataDirectories();

        page.run("east.yml demote-cluster");
        assertThat(page.run("west.yml promote-cluster", "y\n")).doesNotContain("Warning");
        DemoNode demoted = awaitReplication(west, east);
        assertThat(SwitchoverIT.missingRows(harness, awaitSite(west, "/primary")))
                .isEmpty();
        harness.awaitValue(
                demoted, "SELECT 1 WHERE NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = 'west')");

        page.run("west.yml demote-cluster", "y\n");
        awaitReplication(east, west);
        assertThat(SwitchoverIT.missingRows(harness, awaitSite(east, "/primary")))
                .isEmpty();
        assertThat(dataDirectories()).isEqualTo(before);
        for (DemoNode node : harness.nodes()) {
            assertThat(harness.logOf(node)).doesNotContain("running pg_rewind");
        }
    }

    @Test
    void survivesFailoversAtBothSitesAndTheLossOfThePrimarySite() throws Exception {
        startEast("sites-failover", ClusterHarness.SHORT_TTL);
        start(west);
        DemoNode first = awaitReplication(east, west);

        assertThat(SwitchoverIT.requestHandover(
                        harness, first, "/switchover", SwitchoverIT.switchoverBody(first, other(west, first))))
                .startsWith("200 ");
        DemoNode second = awaitReplication(east, west);
        assertThat(second).isNotEqualTo(first);

        harness.killAgentAndPostgres(second);
        awaitSite(List.of(first), "/standby-leader");
        harness.start(second);
        awaitReplication(east, west);

        failOverWithLoss(second);
        awaitReplication(east, west);
        assertThat(harness.awaitValue(second, "SELECT to_regclass('lost') IS NULL"))
                .isEqualTo("t");

        // The lost site publishes a position that the new primary does not reach while the site returns.
        for (DemoNode node : west) {
            harness.terminate(node);
        }
        DemoNode lost = awaitSite(east, "/primary");
        harness.execute(lost, "CREATE TABLE bulk AS SELECT repeat('x', 1000) FROM generate_series(1, 60000)");
        harness.awaitWritesOn(lost, System.nanoTime() + ClusterHarness.LEASE_EXPIRY_NANOS / 2);
        for (DemoNode node : east) {
            harness.killAgentAndPostgres(node);
        }
        start(west);
        awaitSite(west, "/standby-leader");
        assertThat(page.run("west.yml promote-cluster", "y\n")).contains("cannot be reached");
        awaitSite(west, "/primary");
        harness.await(
                "the old site's keys to expire",
                () -> !CtlProgram.viaDcs(east.get(0), "", "list").stdout().contains("Leader"));
        long returned = System.nanoTime();
        page.run("standby_cluster.primary_slot_name=east");
        start(east);
        awaitReplication(west, east);
        east.forEach(
                node -> assertThat(harness.writer(node).firstAfter(returned)).isEmpty());
    }

    @Test
    void theCheckBeforeAPromotionNoticesALivePrimaryAndMissingWal() throws Exception {
        startEast("sites-check", ClusterHarness.LONG_TTL);
        start(west);
        DemoNode leader = awaitReplication(east, west);
        DemoNode primary = awaitSite(east, "/primary");
        String section = Json.spaced(ClusterHarness.section(harness.getJson(leader, "/config"), "standby_cluster"));

        int standbyPort = other(east, primary).postgresPort();
        edit(leader, "-s", "standby_cluster={host: 127.0.0.1, port: %d}".formatted(standbyPort));
        harness.awaitValue(leader, "SELECT 1 FROM pg_stat_wal_receiver WHERE sender_port = " + standbyPort);
        harness.nodes().forEach(node -> harness.writer(node).close());
        awaitWarning(leader, "has not received its primary's shutdown checkpoint");

        edit(leader, "-s", "standby_cluster=" + section);
        harness.awaitValue(leader, "SELECT 1 FROM pg_stat_wal_receiver WHERE sender_port = " + primary.postgresPort());
        for (DemoNode node : west) {
            harness.terminate(node);
        }
        harness.execute(primary, "CREATE TABLE missed ()");
        page.run("east.yml demote-cluster");
        start(west);
        leader = awaitSite(west, "/standby-leader");
        awaitWarning(leader, "bytes of WAL that this cluster has not received");

        page.with(
                        "host=east1 -s standby_cluster.port=5432",
                        "host=127.0.0.1 -s standby_cluster.port=" + primary.postgresPort())
                .run("primary_slot_name=null");
        harness.awaitValue(leader, "SELECT count(*) FROM missed");
        assertThat(page.run("west.yml promote-cluster", "y\n")).doesNotContain("Warning");
    }

    /**
     * The bootstrap section of the promoted site still names its former source, which has gone on with its own commits.
     */
    @Test
    void aPromotedSiteIsNeitherDemotedByItsBootstrapSectionNorRewoundAfterADrill() throws Exception {
        startEast("sites-drill", ClusterHarness.SHORT_TTL);
        harness.allowSecondPrimary("the operator promotes the other site in a drill");
        harness.allowLostTail("the drill's commits are not on the primary site");
        start(west);
        DemoNode drilled = awaitReplication(east, west);
        DemoNode primary = awaitSite(east, "/primary");
        Restores.ctl(drilled, "", "promote-cluster --force");
        awaitSite(west, "/primary");
        long promoted = System.nanoTime();

        harness.terminate(other(west, drilled));
        harness.killAgent(drilled);
        harness.edit(drilled, config -> {
            config.put("scope", "renamed");
            return config;
        });
        harness.start(drilled);
        harness.awaitInLog(drilled, "member " + drilled.name() + " of /service/renamed");
        awaitSite(List.of(drilled), "/primary");
        harness.awaitWritesOn(primary, promoted + 2 * ClusterHarness.LEASE_EXPIRY_NANOS);
        assertThat(harness.isStandby(drilled)).isFalse();

        String demote = "demote-cluster --host 127.0.0.1 --port " + drilled.postgresPort();
        assertThat(Restores.ctl(primary, "n\n", demote)).contains("has diverged from this cluster since", "Aborted");
        Restores.commit(harness, primary, "only_here");
        edit(primary, "-s", "standby_cluster={host: 127.0.0.1, port: %d}".formatted(drilled.postgresPort()));
        harness.awaitInLog(primary, "so its data is kept");
        harness.await(
                "the finding", () -> Restores.ctl(primary, "", "health").contains("has commits that the source lacks"));
        Restores.ctl(primary, "", "promote-cluster --force");
        DemoNode again = awaitSite(east, "/primary");
        Restores.assertHas(harness, again, "only_here");

        // The drill ends. Its commits span more than twice ttl too, but the operator accepts their loss.
        Restores.commit(harness, drilled, "drill");
        assertThat(Restores.ctl(drilled, "y\n", "demote-cluster --host 127.0.0.1 --port " + again.postgresPort()))
                .contains("later commits are lost");
        harness.awaitValue(drilled, "SELECT 1 FROM only_here WHERE n = 199");
    }

    private void awaitWarning(DemoNode standbyLeader, String text) throws Exception {
        harness.await("the warning '" + text + "'", () -> CtlProgram.viaDcs(standbyLeader, "n\n", "promote-cluster")
                .stderr()
                .contains(text));
    }

    /** If the other member led, it would stop or delete its data too, and the site would have nothing to promote. */
    @Test
    void aDivergedStandbyLeaderKeepsTheKeyWhileItsRewindFailsAndWhileItIsCloned() throws Exception {
        startEast("sites-repair", ClusterHarness.SHORT_TTL);
        editWest(dynamic -> {
            dynamic.put("primary_start_timeout", 1);
            ClusterHarness.section(dynamic, "postgresql").put("rewind", List.of("no-such-option"));
        });
        start(west);
        DemoNode leader = awaitReplication(east, west);
        DemoNode standby = other(west, leader);

        failOverWithLoss(standby);
        harness.awaitInLog(leader, "attempt 3 failed");
        assertThat(harness.query(standby, "SELECT count(*) FROM lost")).contains("0");

        edit(standby, "-s", "postgresql.remove_data_directory_on_rewind_failure=true");
        assertThat(awaitReplication(east, west)).isEqualTo(leader);
        assertThat(harness.logOf(standby)).doesNotContain("promoted self");
    }

    @Test
    void theSectionsSettingsAndTheCallbacksFollowTheStandbyLeader() throws Exception {
        startEast("sites-scripts", ClusterHarness.LONG_TTL);
        Path files = awaitSite(east, "/primary").directory();
        Path clone = script(
                files.resolve("clone"),
                "touch $0.used; exec %s/pg_basebackup -c fast -D \"${3#*=}\" -d \"${4#*=}\""
                        .formatted(TestedPostgres.binDir()));
        String callback =
                script(files.resolve("callback"), "echo \"$*\" >>$0.log").toString();
        editWest(dynamic -> {
            ClusterHarness.section(dynamic, "standby_cluster")
                    .putAll(Map.of(
                            "create_replica_methods", List.of("own"),
                            "archive_cleanup_command", "true",
                            "recovery_min_apply_delay", "10ms"));
            ClusterHarness.section(dynamic, "postgresql")
                    .putAll(Map.of(
                            "own", Map.of("command", clone.toString()),
                            "callbacks", Map.of("on_start", callback, "on_role_change", callback)));
        });
        harness.allowSecondPrimary("the operator promotes one site without demoting the other");
        start(west);
        DemoNode first = awaitReplication(east, west);
        DemoNode second = other(west, first);
        assertThat(files.resolve("clone.used")).exists();
        awaitSettings(first, second);

        SwitchoverIT.requestHandover(harness, first, "/switchover", SwitchoverIT.switchoverBody(first, second));
        awaitSettings(second, first);
        assertThat(harness.logOf(second)).contains("promoted self to a standby leader by acquiring session lock");
        page.run("west.yml promote-cluster", "y\n");
        Path log = files.resolve("callback.log");
        harness.await("the promotion's callback", () -> Files.readString(log).contains("on_role_change primary"));
        assertThat(Files.readAllLines(log))
                .containsExactlyInAnyOrder(
                        "on_start standby_leader west",
                        "on_start replica west",
                        "on_role_change replica west",
                        "on_role_change standby_leader west",
                        "on_role_change primary west");
    }

    private static Path script(Path file, String commands) throws IOException {
        Files.writeString(file, "#!/bin/sh\n" + commands + "\n");
        return Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rwxr-xr-x"));
    }

    private void awaitSettings(DemoNode leader, DemoNode standby) throws Exception {
        String query = "SELECT 1 WHERE current_setting('archive_cleanup_command') = 'true'"
                + " AND current_setting('recovery_min_apply_delay') = '%s'";
        harness.awaitValue(leader, query.formatted("10ms"));
        harness.awaitValue(standby, query.formatted("0"));
    }

    @Test
    void aSiteThatStayedPrimaryIsRewoundWhenItIsDemoted() throws Exception {
        startEast("sites-both", ClusterHarness.LONG_TTL);
        harness.allowSecondPrimary("the operator promotes one site without demoting the other");
        start(west);
        awaitReplication(east, west);
        assertThat(page.run("west.yml promote-cluster", "y\n")).contains("accepts writes");
        harness.awaitWritesOn(awaitSite(east, "/primary"), System.nanoTime());
        page.run("east.yml demote-cluster");
        awaitReplication(west, east);
        for (DemoNode node : east) {
            assertThat(harness.logOf(node)).contains("pg_rewind exit code=0");
        }
    }

    /** PostgreSQL 13 reads restore_command only when it starts. */
    @Test
    @Tag("versions")
    void replicatesFromAnArchiveAloneAndIsPromotedByPatch() throws Exception {
        int version = TestedPostgres.major();
        startEast("sites-archive-" + version, ClusterHarness.SHORT_TTL);
        DemoNode primary = awaitSite(east, "/primary");
        Path archive = primary.directory().resolve("archive");
        edit(
                primary,
                "-p",
                "archive_mode=on",
                "-p",
                "archive_timeout=2",
                "-p",
                "archive_command=mkdir -p %1$s && cp %%p %1$s/new && mv %1$s/new %1$s/%%f".formatted(archive));
        harness.await(
                "a pending restart", () -> harness.getJson(primary, "/patroni").containsKey("pending_restart"));
        assertThat(SwitchoverIT.request(primary, "POST", "/restart", "{}")).startsWith("200 ");
        start(west);
        DemoNode leader = awaitReplication(east, west);
        String restore = "cp " + archive + "/%f %p";
        edit(leader, "-s", "standby_cluster.restore_command=" + restore);
        for (DemoNode node : west) {
            harness.awaitValue(node, "SELECT 1 WHERE current_setting('restore_command') = '" + restore + "'");
        }
        assertThat(awaitReplication(east, west)).isEqualTo(leader);

        edit(
                leader,
                "-s",
                "standby_cluster.host=null",
                "-s",
                "standby_cluster.port=null",
                "-s",
                "standby_cluster.primary_slot_name=null");
        harness.awaitValue(leader, "SELECT 1 WHERE NOT EXISTS (SELECT FROM pg_stat_wal_receiver)");
        awaitNewRow(primary, west);
        harness.killAgentAndPostgres(leader);
        DemoNode next = awaitSite(List.of(other(west, leader)), "/standby-leader");
        awaitNewRow(primary, List.of(next));

        edit(primary, "-s", "standby_cluster={host: 127.0.0.1, port: %d}".formatted(next.postgresPort()));
        awaitSite(east, "/standby-leader");
        String end = harness.awaitValue(primary, "SELECT checkpoint_lsn FROM pg_control_checkpoint()");
        harness.awaitValue(next, "SELECT 1 WHERE pg_last_wal_replay_lsn() > '" + end + "'");
        LogicalSlotsIT.patch(next, "{\"standby_cluster\": null}");
        harness.start(leader);
        awaitReplication(west, east);
        assertThat(SwitchoverIT.missingRows(harness, next)).isEmpty();
    }

    /** The copy contains the source's saved dynamic configuration, and nothing marks it as a standby. */
    @Test
    void aSiteThatWasSeededManuallyNeverAcceptsWritesAndIsReinitializedAfterItDiverges() throws Exception {
        startEast("sites-seeded", ClusterHarness.SHORT_TTL);
        DemoNode primary = awaitSite(east, "/primary");
        DemoNode seeded = west.get(0);
        editWest(dynamic -> ClusterHarness.section(dynamic, "postgresql").put("use_pg_rewind", false));
        ClusterHarness.run(
                "env",
                "PGPASSWORD=" + harness.cluster().password(),
                TestedPostgres.binDir() + "/pg_basebackup",
                "--checkpoint=fast",
                "--host=127.0.0.1",
                "--port=" + primary.postgresPort(),
                "--username=replicator",
                "--pgdata=" + seeded.dataDir());
        ClusterHarness.run(
                "chown",
                "-R",
                "--reference=" + primary.dataDir(),
                seeded.dataDir().toString());
        assertThat(seeded.dataDir().resolve("patroni.dynamic.json")).exists();
        harness.start(seeded);
        awaitNewRow(primary, List.of(seeded));
        harness.start(west.get(1));
        assertThat(awaitReplication(east, west)).isEqualTo(seeded);

        failOverWithLoss(seeded);
        harness.awaitInLog(seeded, "divergence: DIVERGED");
        for (DemoNode node : west) {
            assertThat(harness.awaitValue(node, "SELECT count(*) FROM lost")).isEqualTo("0");
        }
        for (DemoNode diverged : west) {
            harness.await("reinit to be accepted", () -> CtlProgram.viaDcs(
                            diverged, "", "reinit", "west", diverged.name(), "--force")
                    .stdout()
                    .contains("Success"));
            harness.awaitValue(diverged, "SELECT 1 WHERE to_regclass('lost') IS NULL");
        }
        awaitReplication(east, west);
        west.forEach(node -> assertThat(harness.writer(node).acks()).isEmpty());
    }

    @Test
    void aRollingRestartAlsoRestartsTheStandbyLeader() throws Exception {
        startEast("sites-rolling", ClusterHarness.SHORT_TTL);
        start(west);
        DemoNode leader = awaitReplication(east, west);
        List<Optional<Long>> before = west.stream().map(harness::postmasterPid).toList();
        CtlProgram.Result result = CtlProgram.viaDcs(leader, "", "restart", "--rolling", "--force");
        assertThat(result.exit()).as(result.toString()).isZero();
        assertThat(west.stream().map(harness::postmasterPid)).doesNotContainAnyElementsOf(before);
        awaitReplication(east, west);
    }

    /** PostgreSQL would neither advance nor drop the standby's copy, which would retain WAL until the disk is full. */
    @ParameterizedTest(name = "the standby with the copy becomes the standby leader: {0}")
    @ValueSource(booleans = {false, true})
    void aDemotedSiteRemovesItsFailoverSlots(boolean standbyLeads) throws Exception {
        PostgresVersionsIT.assumeAtLeast(17);
        startEast("sites-slot-" + standbyLeads, ClusterHarness.SHORT_TTL);
        DemoNode primary = awaitSite(east, "/primary");
        edit(primary, "-p", "wal_level=logical");
        for (DemoNode node : east) {
            harness.await(
                    "a pending restart", () -> harness.getJson(node, "/patroni").containsKey("pending_restart"));
            assertThat(SwitchoverIT.request(node, "POST", "/restart", "{}")).startsWith("200 ");
        }
        harness.execute(
                primary, "SELECT pg_create_logical_replication_slot('orders', 'test_decoding', failover => true)");
        harness.await("the slot to be synchronized", () -> {
            harness.query(
                    primary,
                    "SELECT pg_log_standby_snapshot(),"
                            + " count(*) FROM pg_logical_slot_get_changes('orders', NULL, NULL)");
            return harness.query(
                            other(east, primary), "SELECT 1 FROM pg_replication_slots WHERE synced AND NOT temporary")
                    .isPresent();
        });
        start(west);
        DemoNode source = awaitReplication(east, west);
        String noSlot = "SELECT 1 WHERE NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_type = 'logical')";
        if (standbyLeads) {
            DemoNode standby = other(east, primary);
            harness.terminate(standby);
            edit(primary, "-s", "standby_cluster={host: 127.0.0.1, port: %d}".formatted(source.postgresPort()));
            awaitSite(List.of(primary), "/standby-leader");
            page.run("west.yml promote-cluster", "y\n");
            harness.terminate(primary);
            harness.start(standby);
            awaitSite(List.of(standby), "/standby-leader");
            harness.awaitValue(standby, noSlot);
            harness.start(primary);
        } else {
            page.run("east.yml demote-cluster");
            page.run("west.yml promote-cluster", "y\n");
        }
        for (DemoNode node : east) {
            harness.awaitValue(node, noSlot);
        }
        awaitReplication(west, east);
    }

    @Test
    void aStandbyClusterMigratesFromPatroniOneAgentAtATimeAndBack() throws Exception {
        startEast("sites-mixed", MixedClusterIT.TIMERS);
        // Patroni takes one port for all hosts, and these hosts differ only in their ports.
        int port = awaitSite(east, "/primary").postgresPort();
        editWest(dynamic ->
                ClusterHarness.section(dynamic, "standby_cluster").putAll(Map.of("host", "127.0.0.1", "port", port)));
        try (MixedAgents agents =
                new MixedAgents(harness, new PatroniCtl(directory.resolve("ctl"), "west", dcs), west)) {
            for (int step = 0; step < 4; step++) {
                DemoNode standby = other(west, awaitReplication(east, west));
                agents.replace(standby);
                awaitReplication(east, west);
                agents.ctl().switchOver(harness, standby);
                assertThat(awaitReplication(east, west)).isEqualTo(standby);
            }
            west.forEach(node -> assertThat(harness.writer(node).acks()).isEmpty());
        }
    }

    /** Promotes the standby of the primary site after it has missed the table "lost", which the other site has. */
    private void failOverWithLoss(DemoNode atOtherSite) throws Exception {
        harness.allowLostTail("the asynchronous standby is stopped before the failover");
        DemoNode primary = awaitSite(east, "/primary");
        DemoNode standby = other(east, primary);
        harness.terminate(standby);
        harness.execute(primary, "CREATE TABLE lost ()");
        harness.awaitValue(atOtherSite, "SELECT count(*) FROM lost");
        harness.killAgentAndPostgres(primary);
        harness.start(standby);
        awaitSite(List.of(standby), "/primary");
        harness.start(primary);
    }

    private static void edit(DemoNode node, String... changes) throws IOException, InterruptedException {
        CtlProgram.Result result = CtlProgram.viaDcs(
                node,
                "",
                Stream.concat(Stream.of("edit-config", "--force"), Stream.of(changes))
                        .toArray(String[]::new));
        assertThat(result.exit()).as(result.stderr()).isZero();
    }

    private void start(List<DemoNode> site) throws IOException, InterruptedException {
        for (DemoNode node : site) {
            harness.start(node);
        }
    }

    private static DemoNode other(List<DemoNode> site, DemoNode node) {
        return site.get(1 - site.indexOf(node));
    }

    /** Waits until one node passes the health check and the others stream from it. Returns that node. */
    private DemoNode awaitSite(List<DemoNode> site, String healthCheck) throws Exception {
        AtomicReference<DemoNode> leader = new AtomicReference<>();
        harness.await(healthCheck + " at one site, with its standby streaming", () -> {
            for (DemoNode node : site) {
                if (harness.status(node, healthCheck).equals(Optional.of(200))
                        && (site.size() == 1
                                || harness.query(
                                                other(site, node),
                                                "SELECT sender_port FROM pg_stat_wal_receiver"
                                                        + " WHERE status = 'streaming'")
                                        .equals(Optional.of("" + node.postgresPort())))) {
                    leader.set(node);
                }
            }
            return leader.get() != null;
        });
        return leader.get();
    }

    /** Waits until a new row reaches all nodes of the standby cluster. Returns the standby leader. */
    private DemoNode awaitReplication(List<DemoNode> primarySite, List<DemoNode> standbySite) throws Exception {
        awaitNewRow(awaitSite(primarySite, "/primary"), standbySite);
        return awaitSite(standbySite, "/standby-leader");
    }

    private void awaitNewRow(DemoNode primary, List<DemoNode> standbys) throws Exception {
        long now = System.nanoTime();
        harness.awaitWritesOn(primary, now);
        DirectWriter.Ack row = harness.writer(primary).firstAfter(now).orElseThrow();
        for (DemoNode node : standbys) {
            harness.awaitValue(
                    node, "SELECT 1 FROM acks WHERE node = '%s' AND number = %d".formatted(row.node(), row.number()));
        }
    }

    /** Returns the time at which each data directory was filled. A new base backup would change it. */
    private List<Object> dataDirectories() throws IOException {
        List<Object> times = new ArrayList<>();
        for (DemoNode node : harness.nodes()) {
            times.add(Files.getLastModifiedTime(node.dataDir().resolve("PG_VERSION")));
        }
        return times;
    }
}

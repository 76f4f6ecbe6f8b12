package org.pgregent.launcher.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.testkit.ServerProcess;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;

/**
 * The primary's keys are gone from the store, and its agent cannot say that it still writes. The simulator once found two primaries in each of
 * these cases; the number is the seed.
 */
@Tag("long")
@Timeout(900)
class LostKeysIT {

    private static final Duration PATIENCE = ClusterHarness.PATIENCE;
    private static final int TTL = 20;
    private static final String PREFIX = "/service/demo/";

    @TempDir
    Path folder;

    @Test
    void noReplicaIsPromotedBesideAPrimaryWhoseKeysWereLost() throws Exception {
        try (ExternalStore servers = new EtcdClusterIT().open(folder.resolve("etcd"));
                ClusterHarness harness = cluster(servers);
                Dcs store = OpenStore.patient(StoreClusterContract.connect(servers, folder.resolve("onlooker")))) {
            harness.startWriters();
            whileItsLeaderStartsItAgain(harness, store);
            inAPauseAfterALongOutage(harness, servers, store);
            forTheSecondTime(harness, store);
        }
    }

    private ClusterHarness cluster(ExternalStore servers) throws Exception {
        ClusterHarness harness = ClusterHarness.create("lost-keys", 3, new LocalCluster.Timers(TTL, 1, 3))
                .withStore(servers.section(), servers.settings());
        for (DemoNode node : harness.nodes()) {
            harness.edit(node, config -> {
                ClusterHarness.section(config, "postgresql")
                        .put("bin_dir", programs(node).toString());
                return config;
            });
        }
        return harness.started();
    }

    private Path toBeFrozen(DemoNode node) {
        return folder.resolve(node.name() + "-agent");
    }

    /** PostgreSQL's programs. If there is a file {@link #toBeFrozen}, the server's start freezes the agent whose pid it has. */
    private Path programs(DemoNode node) {
        try {
            Path programs = Files.createDirectories(folder.resolve(node.name() + "-bin"));
            Path real = TestedPostgres.binDir();
            try (Stream<Path> all = Files.list(real)) {
                for (Path program : all.filter(p -> !p.endsWith("postgres")).toList()) {
                    Files.createSymbolicLink(programs.resolve(program.getFileName()), program);
                }
            }
            Path server = Files.writeString(programs.resolve("postgres"), """
                    #!/bin/sh
                    case "$*" in
                      *--single*|*--version*|*" -C "*) ;;
                      *) if rm "%1$s-fails-once" 2>/dev/null; then exit 1; fi
                         if [ -s "%1$s" ]; then kill -STOP "$(cat "%1$s")"; fi ;;
                    esac
                    exec "%2$s/postgres" "$@"
                    """.formatted(toBeFrozen(node), real));
            Files.setPosixFilePermissions(server, PosixFilePermissions.fromString("rwxr-xr-x"));
            Files.setPosixFilePermissions(folder, PosixFilePermissions.fromString("rwxr-xr-x"));
            return programs;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static void delete(Dcs store, String key) throws Exception {
        store.delete(PREFIX + key, Expect.anything(), PATIENCE);
    }

    /** The leader key last: without it, but with the others, it would look as if a person had deleted only that one. */
    private static void deleteAll(Dcs store) throws Exception {
        List<String> keys = store.readAll("/service/demo", PATIENCE).entries().keySet().stream()
                .sorted(Comparator.comparing(key -> key.endsWith("/leader")))
                .toList();
        for (String key : keys) {
            store.delete(key, Expect.anything(), PATIENCE);
        }
    }

    /** Waits for the next leader, and checks that the old primary was dead or a standby by then. */
    private static DemoNode next(ClusterHarness harness, DemoNode old, long since) throws Exception {
        DemoNode next = harness.awaitLeaderOtherThan(old);
        assertThat(harness.isInRecovery(old)).as(old.name() + " takes writes").isNotEqualTo(Optional.of(false));
        harness.awaitWritesOn(next, since);
        harness.assertOneAfterTheOther(old, next, since);
        return next;
    }

    /** 80654: PostgreSQL crashes, its agent starts it as primary and hangs, and a person deletes the leader key. */
    private void whileItsLeaderStartsItAgain(ClusterHarness harness, Dcs store) throws Exception {
        DemoNode old = harness.leader();
        harness.awaitWritesOn(old, System.nanoTime());
        long agent = harness.cluster().agent(old).orElseThrow().pid();
        Files.writeString(toBeFrozen(old), Long.toString(agent));
        // So that the member key says that PostgreSQL is down.
        Files.createFile(Path.of(toBeFrozen(old) + "-fails-once"));

        long killed = System.nanoTime();
        harness.killPostgres(old);
        ServerProcess.awaitStopped(agent);
        Files.delete(toBeFrozen(old));
        delete(store, "leader");

        next(harness, old, killed);
        harness.thawAgent(old);
        harness.awaitWhole();
    }

    /**
     * 102961: in pause the primary needs no lease. The store is away until all leases have ended. Then the pause ends, and a person orders a
     * failover, before the primary's agent has looked at the store again.
     */
    private static void inAPauseAfterALongOutage(ClusterHarness harness, ExternalStore servers, Dcs store)
            throws Exception {
        DemoNode old = harness.leader();
        DemoNode next = harness.nodesBut(old).get(0);
        String config = store.readAll("/service/demo", PATIENCE)
                .get(PREFIX + "config")
                .orElseThrow()
                .text();
        // The other nodes wait for one loop_wait and 2 s; a slow machine needs more than with the loop_wait of the
        // other cases.
        String slower = config.replaceFirst("\"loop_wait\": ?1,", "\"loop_wait\":10,");
        assertThat(slower).isNotEqualTo(config);
        put(store, "config", slower.replaceFirst("\\{", "{\"pause\":true,"));
        for (DemoNode node : harness.nodes()) {
            harness.await(node.name() + " has seen the pause", () -> harness.client()
                    .document(node, "/patroni")
                    .map(d -> d.get("pause"))
                    .equals(Optional.of(true)));
        }

        servers.freeze();
        TimeUnit.SECONDS.sleep(TTL);
        harness.freezeAgent(old);
        long frozen = System.nanoTime();
        servers.thaw();
        delete(store, "leader");
        delete(store, "members/" + old.name());
        put(store, "config", slower);
        put(store, "failover", "{\"member\":\"" + next.name() + "\"}");

        harness.awaitInLog(next, "giving " + old.name() + ", that led before, time to come back");
        harness.awaitWritesOn(old, frozen);
        harness.thawAgent(old);
        assertThat(next(harness, old, frozen)).isEqualTo(next);
        put(store, "config", config);
        harness.awaitWhole();
    }

    private static long times(ClusterHarness harness, DemoNode node, String words) throws IOException {
        return harness.logOf(node).lines().filter(line -> line.contains(words)).count();
    }

    private static void put(Dcs store, String key, String value) throws Exception {
        assertThat(store.put(
                                PREFIX + key,
                                value.getBytes(StandardCharsets.UTF_8),
                                Expect.anything(),
                                Optional.empty(),
                                PATIENCE)
                        .written())
                .isTrue();
    }

    /**
     * 106863: the store loses its data, and a standby begins to wait for the end of the leases from before. It hangs, and wakes when another
     * node has led and the store has lost its data once more.
     */
    private static void forTheSecondTime(ClusterHarness harness, Dcs store) throws Exception {
        DemoNode first = harness.leader();
        DemoNode hanging = harness.nodesBut(first).get(0);
        String waiting = "no status key tells of a former one: not racing before";
        long before = times(harness, hanging, waiting);
        harness.freezeAgent(first);
        deleteAll(store);
        harness.await(
                hanging.name() + " to wait for the end of the lease", () -> times(harness, hanging, waiting) > before);
        harness.freezeAgent(hanging);
        harness.thawAgent(first);
        // On a slow machine the first leader's lease may have ended, and the third node leads.
        DemoNode leader = harness.leader();
        harness.awaitWritesOn(leader, System.nanoTime());
        TimeUnit.SECONDS.sleep(TTL);

        long frozen = System.nanoTime();
        harness.freezeAgent(leader);
        deleteAll(store);
        harness.thawAgent(hanging);

        next(harness, leader, frozen);
        harness.thawAgent(leader);
        harness.awaitWhole();
    }
}

package org.pgregent.setup;

import java.io.IOException;
import java.net.Proxy;
import java.net.Socket;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.pgregent.config.ClientConfig;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.config.source.ConfigSource;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.Evidence;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.ServerList;
import org.pgregent.ctl.console.Terminal;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.pg.process.GenerationFile;
import picocli.CommandLine.Command;

@Command(
        name = "recover",
        description = {
            "Brings writes back on this machine after the majority of the machines is lost for good.",
            "",
            "This node starts a quorum of its own, under a new secret, and becomes the primary. The command says which commits may be missing, and refuses"
                    + " while another machine answers. If the others are only cut off, there will be two primaries. 'regent invite' then adds machines.",
            ""
        })
public final class RecoverCommand extends SetupCommand {
    private static final Duration TIMEOUT = Duration.ofSeconds(3);
    private static final Duration START_TIMEOUT = Duration.ofMinutes(10);
    private static final String STRICT = "synchronous_mode_strict";

    private static final String LAST_COMMIT = """
            SELECT CASE WHEN pg_is_in_recovery() THEN concat(greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()),
                ', and the last commit that it has replayed is from ' || pg_last_xact_replay_timestamp()) ELSE pg_current_wal_lsn()::text END""";

    @Override
    void run() throws IOException, ConfigException, CtlException, InterruptedException {
        ClientConfig config = config();
        String name = text(config, "name");
        if (config.flag("regent.witness")
                || Files.notExists(Path.of(text(config, "postgresql.data_dir"), "global/pg_control"))) {
            throw new SetupException(
                    name + " has no database: run this command on a node that has, or use 'regent init --from-backup'");
        }
        if (config.flag("tags.nofailover")
                || config.text("tags.failover_priority")
                        .filter(value -> value.matches("0|-.*"))
                        .isPresent()) {
            throw new SetupException(
                    "the tags of " + name
                            + " forbid its promotion: remove nofailover and failover_priority from its file, and repeat this command");
        }
        ServerList servers = ServerList.parse(Files.readString(configDir.resolve(ServerList.FILE)));
        ServerList.Server own = servers.find(name)
                .orElseThrow(() -> new SetupException(name + " is not in its own " + ServerList.FILE));
        LocalServer server = new LocalServer(config);
        Evidence evidence = Evidence.of(Json.object(postgres()
                        .run(List.of("cat", config.stateDir().orElseThrow() + "/evidence"), new byte[0])
                        .output())
                .orElse(Map.of()));
        // This node's list lacks the machines that were invited since its last refresh.
        Map<String, String> others = new TreeMap<>();
        evidence.members()
                .forEach((member, url) ->
                        Optional.ofNullable(URI.create(url).getHost()).ifPresent(host -> others.put(member, host)));
        servers.servers().forEach(each -> others.put(each.name(), each.host()));
        others.remove(name);
        Map<Path, String> files = withNewSecret();
        requireAlone(config, others);
        String work =
                config.stateDir().orElseThrow().resolve(GenerationFile.WORK).toString();
        boolean held = postgres()
                        .run(List.of("grep", "-q", "\"HOLD\"", work), new byte[0])
                        .code()
                == 0;
        if (held) {
            System.out.println(
                    "This is the standby that an upgrade has held. It RETURNS TO THE FORMER VERSION, and has no commit since the upgrade.");
        }
        confirm(config, server, evidence, others.keySet());
        requireAlone(config, others);

        execute("setsid", "--wait", "systemctl", "stop", "pgregent");
        Map<String, Object> dynamic = new TreeMap<>(server.dynamicConfiguration());
        if (dynamic.keySet().removeAll(Set.of("pause", STRICT))) {
            server.saveDynamicConfiguration(dynamic);
        }
        // The agent then undoes the upgrade, like one that was never committed.
        if (held
                && postgres()
                                .run(List.of("sed", "-i", "s/\"HOLD\"/\"CONVERT\"/", work), new byte[0])
                                .code()
                        != 0) {
            throw new SetupException("cannot change " + work + ": free some space, and repeat this command");
        }
        NodeRotation.eraseQuorum(config, Optional.empty());
        // The list goes last, so that an interruption never leaves a quorum of one with the former secret.
        for (Map.Entry<Path, String> file : files.entrySet()) {
            NodeFiles.replace(file.getKey(), file.getValue());
        }
        NodeFiles.replace(
                configDir.resolve(ServerList.FILE), new ServerList(1, servers.highestId(), List.of(own)).text());
        execute("setsid", "--wait", "systemctl", "start", "pgregent");
        awaitPrimary(server);
        System.out.println(
                name + " is the primary, and has the only copy of the data. Add machines with 'sudo regent invite'.");
        System.out.println(
                "A lost machine must be erased before it joins again. If somebody else may have its disk, run 'sudo regent rotate'.");
    }

    private Map<Path, String> withNewSecret() throws IOException, ConfigException {
        Map<String, Object> secret = Map.of("zookeeper.embedded.secret", ClusterSettings.secret());
        Map<Path, String> files = new TreeMap<>();
        for (Path file : ConfigSource.files(configDir)) {
            String before = Files.readString(file);
            Optional.of(NodeRotation.edited(file, before, secret))
                    .filter(after -> !after.equals(before))
                    .ifPresent(after -> files.put(file, after));
        }
        return files;
    }

    private static void requireAlone(ClientConfig config, Map<String, String> others)
            throws SetupException, ConfigException {
        int port =
                HostPort.parse(text(config, "postgresql.connect_address"), 5432).port();
        Map<String, CompletableFuture<Boolean>> answers = new TreeMap<>();
        others.forEach((name, host) -> Stream.of(port, Node.REST_PORT, ServerList.PORTS.get(2))
                .forEach(each -> answers.put(
                        name + " on port " + each,
                        CompletableFuture.supplyAsync(
                                () -> answers(HostPort.parse(host, each)), probe -> new Thread(probe).start()))));
        try (Dcs dcs = config.connect()) {
            List<Dcs.Server> all = dcs.servers(TIMEOUT);
            if (all.stream().anyMatch(Dcs.Server::serving)) {
                throw new SetupException(
                        "the quorum has a majority, so there is nothing to recover: see 'regentctl health'");
            }
        } catch (DcsException e) {
            throw new SetupException("cannot ask the quorum: " + e.getMessage());
        }
        answers.values().removeIf(answer -> !answer.join());
        if (!answers.isEmpty()) {
            throw new SetupException(
                    "other machines answer, and may be or become a primary: " + String.join(", ", answers.keySet())
                            + ". Start their agents to regain the majority. Otherwise stop the agent and PostgreSQL on all but the machine with the latest data. Nothing was changed");
        }
    }

    private static boolean answers(HostPort address) {
        try (Socket socket = new Socket(Proxy.NO_PROXY)) {
            socket.connect(address.resolve(), (int) TIMEOUT.toMillis());
            return true;
        } catch (IOException silent) {
            return false;
        }
    }

    private static void confirm(ClientConfig config, LocalServer server, Evidence evidence, Set<String> others)
            throws IOException, CtlException, InterruptedException {
        Terminal terminal = Terminal.ofProcess();
        terminal.println(query(server, LAST_COMMIT)
                .map(end -> "This node's WAL ends at " + end + ".")
                .orElse("PostgreSQL does not answer on this node, so the end of its WAL is unknown."));
        evidence.floors()
                .last()
                .ifPresent(floor -> terminal.println("It has last heard of the primary at " + floor.written()
                        + " on timeline " + floor.timeline() + "."));
        terminal.println(
                "ALL LATER COMMITS WILL BE MISSING, even synchronous ones that another standby has confirmed. There are none if this node was the primary to the end.");
        if (!Collections.disjoint(server.dynamicConfiguration().keySet(), Set.of("pause", STRICT))) {
            terminal.println("Maintenance mode and " + STRICT
                    + " will be off, because either would keep one node from accepting writes.");
        }
        String scope = text(config, "scope");
        if (!terminal.prompt(
                        "Are " + others + " switched off, and will they stay off? Then type the cluster's name",
                        Optional.empty())
                .equals(scope)) {
            throw new SetupException("the cluster's name is " + scope + ". Nothing was changed");
        }
    }

    private static Optional<String> query(LocalServer server, String sql) throws IOException, InterruptedException {
        try {
            return Optional.of(server.sql(sql));
        } catch (SetupException down) {
            return Optional.empty();
        }
    }

    private static void awaitPrimary(LocalServer server) throws IOException, InterruptedException {
        System.out.println(
                "The agent waits until any lease of a former primary has expired. 'journalctl -fu pgregent' shows its log; Ctrl-C stops only this display.");
        for (long start = System.nanoTime();
                !query(server, "SELECT pg_is_in_recovery()").equals(Optional.of("f"));
                Thread.sleep(500)) {
            if (System.nanoTime() - start > START_TIMEOUT.toNanos()) {
                throw new SetupException("this node is not the primary yet: 'regentctl health' says why");
            }
        }
    }
}

package org.pgregent.operations.dispatch;

import java.io.IOException;
import java.net.ConnectException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.pgregent.admin.protocol.Transport;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.core.agent.StatusBoards;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.Tags;
import org.pgregent.core.port.Clock;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.testkit.MemoryDcs;
import org.pgregent.dcs.testkit.MemoryDcsServer;
import org.pgregent.operations.events.EventLog;
import org.pgregent.operations.events.EventRecorder;
import org.pgregent.operations.health.Cycles;

/** The administration API of some agents in one JVM. They share a DCS in memory, and n1 is the leader. */
public final class TestAgents implements AutoCloseable {
    private static final Duration TIMEOUT = Duration.ofMinutes(1);
    private static final ClusterLayout LAYOUT = new ClusterLayout("/service/main");

    private final Dcs dcs = new MemoryDcs(new MemoryDcsServer(System::nanoTime));
    private final Path directory;
    private final Transport transport;
    private final List<Dispatcher> agents = new ArrayList<>();

    /** Whether the agents require a password. */
    public volatile boolean authenticates = true;

    /** How far the agents' wall clock is ahead. */
    public volatile Duration later = Duration.ZERO;

    public TestAgents(Path directory, Transport transport) throws DcsException {
        this.directory = directory;
        this.transport = transport;
        put("config", "{\"ttl\": 30}");
        put("leader", "n1");
    }

    /** Creates agents that cannot reach each other. */
    public TestAgents(Path directory) throws DcsException {
        this(directory, (method, url, json, timeout) -> {
            throw new ConnectException("refused");
        });
    }

    public void put(String key, String value) throws DcsException {
        dcs.put(
                LAYOUT.base() + "/" + key,
                value.getBytes(StandardCharsets.UTF_8),
                Expect.anything(),
                Optional.empty(),
                TIMEOUT);
    }

    public void delete(String key) throws DcsException {
        dcs.delete(LAYOUT.base() + "/" + key, Expect.anything(), TIMEOUT);
    }

    public void register(String name, String url, Map<String, Object> more) throws DcsException {
        Map<String, Object> fields = new TreeMap<>(Map.of(
                "api_url",
                url + "/patroni",
                "state",
                "running",
                "role",
                name.equals("n1") ? "primary" : "replica",
                "regent_version",
                "1"));
        fields.putAll(more);
        fields.values().remove("");
        put("members/" + name, Json.spaced(fields));
    }

    /** Starts an agent, with the state directory of any earlier one that had this name. */
    public Dispatcher start(String name) throws IOException, DcsException {
        NodeName me = new NodeName(name);
        register(name, "http://" + name, Map.of());
        LocalNode local = new LocalNode(
                "main",
                me,
                LAYOUT.base(),
                "postgres://" + name,
                Optional.empty(),
                "http://" + name + "/patroni",
                Tags.NONE,
                Optional.empty(),
                Optional.empty(),
                Duration.ofSeconds(20),
                Map.of());
        Clock clock = new Clock() {
            @Override
            public long monotonicNanos() {
                return System.nanoTime();
            }

            @Override
            public Instant wall() {
                return Instant.now().plus(later);
            }
        };
        Dispatcher agent = new Dispatcher(
                new ClusterAccess(local, new StatusBoard(), dcs, clock, () -> {}, unsavedEvents()),
                new MemberCalls(me, new Handlers(), transport),
                new OperationRegistry(me, Files.createDirectories(directory.resolve(name)), unsavedEvents()),
                new ApiSecurity(() -> authenticates, () -> false));
        agents.add(agent);
        runCycles();
        return agent;
    }

    /** Lets all agents see the present content of the DCS. */
    public void runCycles() throws DcsException {
        ClusterView view = LAYOUT.parse(dcs.readAll(LAYOUT.base(), TIMEOUT), 0);
        PostgresView stopped = PostgresView.of(PostgresView.DataDir.PRESENT, PostgresView.Process.STOPPED);
        for (Dispatcher agent : agents) {
            StatusBoards.publish(
                    agent.cluster().board(),
                    Cycles.at(0, agent.cluster().me().value(), view, stopped, Optional.empty()));
        }
    }

    @Override
    public void close() {
        agents.forEach(agent -> agent.registry().close());
    }

    /** Returns a recorder whose events are never saved. */
    public static EventRecorder unsavedEvents() {
        return new EventRecorder(new NodeName("n1"), new EventLog(Path.of("/nonexistent")));
    }
}

package org.pgregent.dcs.testkit;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.containers.Network;

/**
 * A fixture that runs DCS servers in Docker containers on a private network, each with a port published on the host. To
 * simulate an unresponsive DCS, it suspends the containers with {@code docker pause}. It cannot restart the servers,
 * because their published ports would change. This class requires Testcontainers on the class path; the contract tests
 * themselves do not.
 */
public abstract class ContainerFixture implements DcsFixture {

    private final int port;
    private final Network network = Network.newNetwork();
    private final List<GenericContainer<?>> servers = new ArrayList<>();

    /**
     * Waits until Docker is ready.
     *
     * @param port the client port of a server inside its container
     */
    protected ContainerFixture(int port) throws IOException {
        Docker.awaitReady();
        this.port = port;
    }

    /** Returns whether this server reports that it is the leader of the DCS cluster; false if it does not respond. */
    protected abstract boolean isLeader(GenericContainer<?> server) throws Exception;

    /**
     * Adds a server container without starting it.
     *
     * @param alias the server's host name in the container network
     */
    protected final void add(String alias, GenericContainer<?> server) {
        servers.add(server.withNetwork(network).withNetworkAliases(alias).withExposedPorts(port));
    }

    protected final void startAll() {
        servers.parallelStream().forEach(GenericContainer::start);
    }

    /** Returns the published address (host:port) of each running server. */
    protected final List<String> addresses() {
        return servers.stream()
                .filter(GenericContainer::isRunning)
                .map(this::address)
                .toList();
    }

    protected final String address(GenericContainer<?> server) {
        return server.getHost() + ":" + server.getMappedPort(port);
    }

    @Override
    public Duration recoveryTime() {
        return Duration.ofSeconds(60);
    }

    @Override
    public void freeze() {
        for (GenericContainer<?> server : servers) {
            server.getDockerClient().pauseContainerCmd(server.getContainerId()).exec();
        }
    }

    @Override
    public void thaw() {
        for (GenericContainer<?> server : servers) {
            server.getDockerClient()
                    .unpauseContainerCmd(server.getContainerId())
                    .exec();
        }
    }

    /** Sends SIGKILL to the leader of the DCS cluster. */
    final void killLeader() throws Exception {
        GenericContainer<?> leading = awaitLeader();
        leading.getDockerClient().killContainerCmd(leading.getContainerId()).exec();
    }

    private GenericContainer<?> awaitLeader() throws Exception {
        long end = System.nanoTime() + recoveryTime().toNanos();
        while (System.nanoTime() - end < 0) {
            for (GenericContainer<?> server : servers) {
                if (isLeader(server)) {
                    return server;
                }
            }
            TimeUnit.MILLISECONDS.sleep(100);
        }
        throw new WaitTimedOut("the DCS servers did not elect a leader within "
                + recoveryTime().toSeconds() + " s");
    }

    @Override
    public void close() throws IOException {
        servers.forEach(GenericContainer::stop);
        network.close();
    }
}

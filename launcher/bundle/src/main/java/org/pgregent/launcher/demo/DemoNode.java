package org.pgregent.launcher.demo;

import java.nio.file.Path;
import java.util.List;

/** A member of a {@link LocalCluster}: its name, its folder and its ports. */
public record DemoNode(
        int number, String name, Path folder, Host host, int postgresPort, int restPort, QuorumPorts quorum) {

    /** @param prefix runs a command on this host; empty for this machine's own network */
    public record Host(String address, List<String> prefix) {
        public static final Host LOOPBACK = new Host("127.0.0.1", List.of());
    }

    /** For the agreement among the servers, for their votes, and for clients. */
    public record QuorumPorts(int peer, int election, int client) {}

    public Path dataDir() {
        return folder.resolve("data");
    }

    public Path stateDir() {
        return folder.resolve("state");
    }

    public Path configFile() {
        return folder.resolve("config.yml");
    }

    public Path log() {
        return folder.resolve("agent.log");
    }

    /** The address of one of its ports, as {@code host:port}. */
    public String at(int port) {
        return host.address() + ":" + port;
    }

    public String url(String path) {
        return "http://" + at(restPort) + path;
    }
}

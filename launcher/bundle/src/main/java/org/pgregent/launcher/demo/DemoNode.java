package org.pgregent.launcher.demo;

import java.nio.file.Path;
import java.util.List;

public record DemoNode(
        int number, String name, Path directory, Host host, int postgresPort, int restPort, QuorumPorts quorum) {

    /** The host of a node. {@code prefix} is prepended to commands to run them there; it is empty for localhost. */
    public record Host(String address, List<String> prefix) {
        public static final Host LOOPBACK = new Host("127.0.0.1", List.of());
    }

    /** The ports of the embedded ZooKeeper server: for replication, leader election and clients. */
    public record QuorumPorts(int peer, int election, int client) {}

    public Path dataDir() {
        return directory.resolve("data");
    }

    public Path stateDir() {
        return directory.resolve("state");
    }

    public Path configFile() {
        return directory.resolve("config.yml");
    }

    public Path log() {
        return directory.resolve("agent.log");
    }

    public String at(int port) {
        return host.address() + ":" + port;
    }

    public String url(String path) {
        return "http://" + at(restPort) + path;
    }
}

package org.pgregent.dcs.zookeeper.embedded;

import java.io.IOException;
import java.io.Reader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import org.pgregent.dcs.spi.DcsException;

/**
 * Runs an embedded ZooKeeper server in its own process, so that tests can kill it. The process exits when its standard
 * input is closed.
 */
final class PeerMain {

    private static final String SERVER = "servers.";

    private PeerMain() {}

    /**
     * @param args the path of a properties file with the settings of the {@code embedded} section; each server is
     *     listed as {@code servers.ID}
     */
    public static void main(String[] args) throws IOException, DcsException {
        Properties properties = new Properties();
        try (Reader reader = Files.newBufferedReader(Path.of(args[0]))) {
            properties.load(reader);
        }
        Map<Integer, String> servers = new HashMap<>();
        Map<String, Object> embedded = new HashMap<>();
        for (String name : properties.stringPropertyNames()) {
            if (name.startsWith(SERVER)) {
                servers.put(Integer.valueOf(name.substring(SERVER.length())), properties.getProperty(name));
            } else {
                embedded.put(name, properties.getProperty(name));
            }
        }
        embedded.put("servers", servers);
        EmbeddedServerSupervisor supervisor =
                EmbeddedServerSupervisor.start(EmbeddedSettings.parse("zookeeper", Map.of("embedded", embedded))
                        .orElseThrow());
        while (System.in.read() >= 0) {
            // Discard the input and wait for EOF.
        }
        supervisor.close();
        System.exit(0);
    }
}

package org.pgregent.launcher.ctl.client;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.launcher.config.ClientConfig;
import org.pgregent.launcher.config.schema.ConfigException;

/**
 * Changes the embedded ZooKeeper servers without restarting an agent. A new list is written to the DCS, where the other
 * nodes find it, then to this node's file, as ADR 9 requires, and is then applied to the quorum. {@link #refresh}
 * completes a change that was interrupted between these steps.
 */
public final class QuorumAdmin {

    private static final String PREFIX = "/pgregent-servers";
    private static final String KEY = PREFIX + "/list";
    private static final Duration TIMEOUT = Duration.ofSeconds(10);
    private static final int ATTEMPTS = 3;

    private final ClusterConnector connector;
    private final Path directory;
    private final Path file;
    private Expect seen = Expect.absent();

    public QuorumAdmin(ClusterConnector connector, Path directory) throws CtlException {
        this.connector = connector;
        this.directory = directory;
        this.file = directory.resolve(ServerList.FILE);
        if (!Files.exists(file)) {
            throw new CtlException(file + " does not exist: run this command on a node that 'regent init' or 'regent"
                    + " join' has set up. For other clusters, see docs/quorum.md");
        }
        if (!Files.isWritable(directory)) {
            throw new CtlException("this user may not change " + file + ": run the command with sudo");
        }
    }

    /** Brings this node's file and the quorum up to the newest list, and returns that list. */
    public ServerList refresh() throws CtlException {
        try {
            ServerList newest = ServerList.parse(Files.readString(file));
            Optional<DcsSnapshot.Entry> entry =
                    connector.dcs().readAll(PREFIX, TIMEOUT).get(KEY);
            if (entry.isPresent()) {
                seen = Expect.at(entry.get().version());
                ServerList stored = ServerList.parse(entry.get().text());
                if (stored.version() > newest.version()) {
                    newest = stored;
                    write(newest);
                }
            }
            apply();
            return newest;
        } catch (IOException | DcsException e) {
            throw failure(e);
        }
    }

    /** ZooKeeper refuses a list without a running majority. Once stored, such a list would block every other change. */
    public void requireMajority(ServerList next) throws CtlException {
        List<String> addresses = connector.dcs().servers(TIMEOUT).stream()
                .filter(server -> !server.serving())
                .map(server -> ServerList.address(server.address().host()))
                .toList();
        List<String> down = next.servers().stream()
                .filter(server -> addresses.contains(server.address()))
                .map(ServerList.Server::name)
                .toList();
        if (2 * down.size() >= next.servers().size()) {
            throw new CtlException("the remaining nodes would have no majority: first start or remove "
                    + String.join(", ", down) + ". Nothing was changed");
        }
    }

    /** Replaces the list that {@link #refresh} returned. */
    public void change(ServerList next) throws CtlException {
        try {
            byte[] text = next.text().getBytes(StandardCharsets.UTF_8);
            if (!connector.dcs().put(KEY, text, seen, Optional.empty(), TIMEOUT).written()) {
                throw new CtlException("another command has changed the server list meanwhile: repeat this one");
            }
            write(next);
            apply();
        } catch (IOException | DcsException e) {
            throw failure(e);
        }
    }

    /** Applies this node's file to the quorum, and returns the IDs of the servers that vote. */
    public Set<Integer> apply() throws CtlException {
        for (int attempt = 1; ; attempt++) {
            try {
                return ClientConfig.read(Optional.of(directory), Map.of(), Optional.empty())
                        .applyServers();
            } catch (DcsIndeterminateException e) {
                // Removing the ZooKeeper leader causes an election, which closes the connection.
                if (attempt == ATTEMPTS) {
                    throw failure(e);
                }
            } catch (ConfigException | DcsException e) {
                throw failure(e);
            }
        }
    }

    private void write(ServerList list) throws IOException {
        Path next = directory.resolve(ServerList.FILE + ".new");
        Files.deleteIfExists(next);
        Files.writeString(next, list.text(), StandardOpenOption.CREATE_NEW, StandardOpenOption.SYNC);
        Files.setPosixFilePermissions(next, PosixFilePermissions.fromString("rw-r--r--"));
        Files.move(next, file, StandardCopyOption.ATOMIC_MOVE);
    }

    private static CtlException failure(Exception e) {
        return new CtlException("could not update the list of ZooKeeper servers: " + e.getMessage()
                + ". A majority of the nodes must be running. It is safe to repeat the command");
    }
}

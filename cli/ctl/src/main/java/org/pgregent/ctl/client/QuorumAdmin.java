package org.pgregent.ctl.client;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.pgregent.config.ClientConfig;
import org.pgregent.config.ServerList;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.host.AtomicFiles;

/**
 * Changes the embedded ZooKeeper servers without restarting an agent. A new list is written to the DCS, where the other
 * nodes find it, then to this node's file, as ADR 9 requires, and is then applied to the quorum. {@link #refresh}
 * completes a change that was interrupted between these steps.
 */
public final class QuorumAdmin {

    private static final String PREFIX = "/pgregent-servers";
    private static final String KEY = PREFIX + "/list";
    private static final String CERTIFICATES = PREFIX + "/certificates/";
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

    /** Reads the list of the quorum's servers from this node's local file. */
    public ServerList local() throws CtlException {
        try {
            return ServerList.parse(Files.readString(file));
        } catch (IOException e) {
            throw new CtlException("could not read " + file + ": " + e);
        }
    }

    /** Returns the newer of two server lists: the one in the DCS and this node's. It writes neither. */
    public ServerList newest() throws CtlException {
        Optional<DcsSnapshot.Entry> entry = read(KEY);
        ServerList own = local();
        if (entry.isEmpty()) {
            return own;
        }
        seen = Expect.at(entry.get().version());
        try {
            ServerList stored = ServerList.parse(entry.get().text());
            return stored.version() > own.version() ? stored : own;
        } catch (IOException e) {
            throw new CtlException("the DCS key " + KEY + " is invalid: " + e.getMessage(), e);
        }
    }

    /** Brings this node's file and the quorum up to the newest list, and returns that list. */
    public ServerList refresh() throws CtlException {
        ServerList newest = newest();
        try {
            if (!newest.equals(local())) {
                write(newest);
            }
        } catch (IOException e) {
            throw failure(e);
        }
        apply();
        return newest;
    }

    /** Stores a certificate that a database node has renewed for a witness. */
    public void offerCertificate(String witness, String pem) throws CtlException {
        try {
            byte[] text = pem.getBytes(StandardCharsets.UTF_8);
            connector.dcs().put(CERTIFICATES + witness, text, Expect.anything(), Optional.empty(), TIMEOUT);
        } catch (DcsException e) {
            throw new CtlException("could not write to the DCS: " + e.getMessage());
        }
    }

    /** Returns what {@link #offerCertificate} has stored. The caller must verify it. */
    public Optional<String> offeredCertificate(String witness) throws CtlException {
        return read(CERTIFICATES + witness).map(DcsSnapshot.Entry::text);
    }

    private Optional<DcsSnapshot.Entry> read(String key) throws CtlException {
        try {
            return connector.dcs().readAll(PREFIX, TIMEOUT).get(key);
        } catch (DcsException e) {
            throw new CtlException(
                    "could not read from the DCS: " + e.getMessage() + ". A majority of the nodes must be running");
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
        AtomicFiles.write(file, list.text(), PosixFilePermissions.fromString("rw-r--r--"));
    }

    private static CtlException failure(Exception e) {
        return new CtlException("could not update the list of ZooKeeper servers: " + e.getMessage()
                + ". A majority of the nodes must be running. It is safe to repeat the command");
    }
}

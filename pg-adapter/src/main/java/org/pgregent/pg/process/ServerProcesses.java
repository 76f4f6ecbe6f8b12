package org.pgregent.pg.process;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.ProcFs;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finds the server processes of one data directory in /proc, by their program name and working directory. The pid in
 * postmaster.pid is not enough, because it may have been reused.
 */
public final class ServerProcesses {

    private static final Logger LOG = LoggerFactory.getLogger(ServerProcesses.class);

    /** The prefix of the process titles of the postmaster's children. The postmaster itself keeps its command line. */
    private static final String CHILD_TITLE = "postgres: ";

    private final Path dataDir;
    private final Set<String> names;

    /**
     * @param serverName the configured name of the postgres executable; the standard names are recognized too, because
     *     it may be a wrapper script, or another tool may have started the server
     */
    public ServerProcesses(Path dataDir, String serverName) {
        this.dataDir = dataDir;
        this.names = Stream.of(serverName, "postgres", "postmaster").collect(Collectors.toSet());
    }

    /** The running server processes. A server in single-user mode counts as the postmaster. */
    public record Living(Optional<ProcFs.Stat> postmaster, List<ProcFs.Stat> others) {
        public Living {
            others = List.copyOf(others);
        }

        boolean isNone() {
            return postmaster.isEmpty() && others.isEmpty();
        }

        public List<ProcFs.Stat> all() {
            List<ProcFs.Stat> all = new ArrayList<>(others);
            postmaster.ifPresent(all::add);
            return all;
        }
    }

    public Living scan() {
        List<ProcFs.Stat> servers = ProcFs.all().stream().filter(this::isOurs).toList();
        Optional<ProcFs.Stat> postmaster = postmasterOf(servers);
        return new Living(
                postmaster,
                servers.stream()
                        .filter(stat -> !postmaster.equals(Optional.of(stat)))
                        .toList());
    }

    private Optional<ProcFs.Stat> postmasterOf(List<ProcFs.Stat> servers) {
        OptionalLong named = pidInFile(dataDir);
        Optional<ProcFs.Stat> byFile = servers.stream()
                .filter(stat -> named.equals(OptionalLong.of(stat.pid())))
                .findFirst();
        if (byFile.isPresent()) {
            return byFile;
        }
        // postmaster.pid may be deleted or not yet written, so identify the postmaster by its parent and process title.
        Set<Long> pids = servers.stream().map(ProcFs.Stat::pid).collect(Collectors.toSet());
        return servers.stream()
                .filter(stat -> !pids.contains(stat.parent()))
                .filter(stat -> !ProcFs.title(stat.pid()).startsWith(CHILD_TITLE))
                .findFirst();
    }

    boolean isOurs(ProcFs.Stat stat) {
        return names.contains(stat.name()) && ProcFs.hasWorkingDirectory(stat.pid(), dataDir);
    }

    /** Throws if postmaster.pid names a server that neither the agent nor the guard could recognize, and so fence. */
    void requireNoHiddenPostmaster() throws PostgresException {
        long pid = pidInFile(dataDir).orElse(0);
        Optional<String> group = ProcFs.stat(pid)
                .filter(stat -> stat.isAlive() && names.contains(stat.name()))
                .flatMap(stat -> ProcFs.groupIfHidden(pid));
        if (group.isPresent()) {
            throw new PostgresException("PostgreSQL (pid " + pid + ") runs with the group " + group.get()
                    + ", and an agent with another group or fewer capabilities cannot supervise it."
                    + " Start the agent like PostgreSQL (Group=" + group.get()
                    + " in its systemd unit), or stop PostgreSQL first");
        }
    }

    /** Returns the pid in the first line of postmaster.pid, without the minus sign that single-user mode writes. */
    public static OptionalLong pidInFile(Path dataDir) {
        Optional<List<String>> lines = lockFile(dataDir);
        if (lines.isEmpty() || lines.get().isEmpty()) {
            return OptionalLong.empty();
        }
        try {
            return OptionalLong.of(Math.abs(Long.parseLong(lines.get().get(0).trim())));
        } catch (NumberFormatException e) {
            LOG.debug("postmaster.pid in {} contains no pid", dataDir, e);
            return OptionalLong.empty();
        }
    }

    static Optional<List<String>> lockFile(Path dataDir) {
        try {
            return Optional.of(Files.readAllLines(dataDir.resolve("postmaster.pid")));
        } catch (NoSuchFileException none) {
            return Optional.empty();
        } catch (IOException e) {
            LOG.debug("Cannot read postmaster.pid in {}", dataDir, e);
            return Optional.empty();
        }
    }
}

package org.pgregent.pg.process;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.host.ProcFs;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Kills programs, such as pg_basebackup, that still write to the data directory after their agent was killed and would
 * conflict with those of the next agent. They are recognized by an environment variable.
 */
public final class OrphanProcesses {

    private static final Logger LOG = LoggerFactory.getLogger(OrphanProcesses.class);
    private static final String MARK = "PGREGENT_FILLS_FOR";
    private static final Duration KILL_TIMEOUT = Duration.ofSeconds(10);
    private static final Duration POLL = Duration.ofMillis(20);

    /** The value of PGREGENT_FILLS_FOR for this agent: the state directory's path, URL-encoded to plain ASCII. */
    private final String mark;

    OrphanProcesses(Path stateDir) {
        this.mark = URLEncoder.encode(stateDir.toAbsolutePath().toString(), StandardCharsets.UTF_8);
    }

    /** Adds the variable by which {@link #killAll} recognizes a program that writes to the data directory. */
    public Map<String, String> marked(Map<String, String> environment) {
        Map<String, String> marked = new HashMap<>(environment);
        marked.put(MARK, mark);
        return marked;
    }

    /**
     * Kills the programs, such as pg_basebackup, that a previous agent left running. Only the agent that owns the state
     * directory may call this, and only at startup, because its own programs would be killed too.
     */
    public void killAll() throws PostgresException, InterruptedException {
        Deadline deadline = Deadline.in(KILL_TIMEOUT);
        for (List<ProcFs.Stat> left = find(); !left.isEmpty(); left = find()) {
            deadline.require(
                    "killing processes that a previous agent left running: " + titles(left), PostgresException::new);
            LOG.warn("Killing processes that a previous agent left running: {}", titles(left));
            left.forEach(PgProcess::kill);
            deadline.pause(POLL);
        }
    }

    private List<ProcFs.Stat> find() throws PostgresException {
        try {
            return ProcFs.all().stream().filter(this::isMarked).toList();
        } catch (UncheckedIOException e) {
            throw new PostgresException(
                    "cannot list the processes that a previous agent left running: " + e.getMessage(), e);
        }
    }

    private boolean isMarked(ProcFs.Stat process) {
        if (process.pid() == ProcessHandle.current().pid()) {
            return false;
        }
        try {
            String environment = Files.readString(
                    Path.of("/proc", Long.toString(process.pid()), "environ"), StandardCharsets.ISO_8859_1);
            return List.of(environment.split("\0")).contains(MARK + "=" + mark);
        } catch (IOException goneOrForeign) {
            return false;
        }
    }

    private static List<String> titles(List<ProcFs.Stat> processes) {
        return processes.stream()
                .map(process -> process.pid() + " (" + process.name() + ")")
                .toList();
    }
}

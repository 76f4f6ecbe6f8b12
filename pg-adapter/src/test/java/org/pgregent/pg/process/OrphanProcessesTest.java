package org.pgregent.pg.process;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class OrphanProcessesTest {

    private final List<Process> started = new ArrayList<>();

    @TempDir
    Path tempDir;

    @AfterEach
    void tearDown() {
        started.forEach(process -> process.descendants().forEach(ProcessHandle::destroyForcibly));
        started.forEach(Process::destroyForcibly);
    }

    /** Starts a process like those that a killed agent leaves behind: in its own session and with a child process. */
    private Process start(String agent) throws Exception {
        ProcessBuilder builder = new ProcessBuilder("setsid", "sh", "-c", "sleep 600; true");
        builder.environment().putAll(new OrphanProcesses(tempDir.resolve(agent)).marked(builder.environment()));
        Process process = builder.start();
        started.add(process);
        while (process.descendants().findAny().isEmpty()) {
            Thread.sleep(10);
        }
        return process;
    }

    @Test
    void killsTheProgramsOfAKilledAgentAndTheirChildren() throws Exception {
        Process left = start("größe 1");
        ProcessHandle child = left.descendants().findAny().orElseThrow();
        Process ofAnotherAgent = start("other");

        new OrphanProcesses(tempDir.resolve("größe 1")).killAll();

        assertThat(left.waitFor(10, TimeUnit.SECONDS)).isTrue();
        child.onExit().get(10, TimeUnit.SECONDS);
        assertThat(ofAnotherAgent.isAlive()).isTrue();
    }
}

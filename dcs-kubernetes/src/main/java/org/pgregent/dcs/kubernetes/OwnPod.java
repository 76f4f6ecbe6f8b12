package org.pgregent.dcs.kubernetes;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The pod and container of this agent. Right after a restart, the pod's status still shows the previous containerID.
 * The agent therefore identifies its container by a random ID that it writes to the termination log, which the kubelet
 * publishes when exactly this container has terminated.
 */
final class OwnPod {

    static final Path TERMINATION_LOG = Path.of("/dev/termination-log");

    private static final Logger LOG = LoggerFactory.getLogger(OwnPod.class);
    private static final String MARK_PREFIX = "pgregent container ";
    private static final Pattern MARK = Pattern.compile(MARK_PREFIX + "([0-9a-f]{16})");

    private final ObjectName name;
    private final Optional<Path> terminationLog;
    private volatile ApiObject known;
    private final Path stateDir;
    private volatile Stamp.Origin origin = Stamp.Origin.UNKNOWN;
    private volatile String lastWarning = "";

    /** @param terminationLog empty if the agent runs outside of Kubernetes */
    OwnPod(String name, Path stateDir, Optional<Path> terminationLog) {
        this.stateDir = stateDir;
        this.name = new ObjectName(ObjectName.Resource.PODS, name);
        this.terminationLog = terminationLog;
        this.known = ApiObject.absent(this.name, 0);
    }

    ObjectName name() {
        return name;
    }

    /** Returns the pod as of the last {@link #confirm}. */
    ApiObject known() {
        return known;
    }

    Stamp.Origin origin() {
        return origin;
    }

    /**
     * Verifies that the pod exists, has the labels and was not replaced. After a forced deletion, this process may keep
     * running while a new pod has the same name, and must not act for the new pod.
     */
    synchronized void confirm(ApiObject pod, Map<String, String> labels) throws DcsUnavailableException {
        if (!pod.exists()) {
            throw logAndCreateException("there is no pod '" + name.name()
                    + "'; name must be the name of this agent's pod, and kubernetes.namespace its namespace");
        }
        if (terminationLog.isPresent() && known.exists() && !known.uid().equals(pod.uid())) {
            throw logAndCreateException("the pod '" + name.name()
                    + "' of this agent was deleted, and a new pod has its name; stop this process");
        }
        if (!pod.labels().entrySet().containsAll(labels.entrySet())) {
            throw logAndCreateException("the pod '" + name.name() + "' has the labels " + pod.labels()
                    + ", so the other members do not see it; add the labels " + labels);
        }
        // With a shared PID namespace, the exit of this container does not prove that PostgreSQL has stopped.
        boolean ownPidNamespace = !pod.json().at("/spec/shareProcessNamespace").asBoolean()
                && !pod.json().at("/spec/hostPID").asBoolean();
        if (!known.exists()) {
            origin = new Stamp.Origin(
                    pod.uid(),
                    volume(),
                    terminationLog
                            .filter(log -> ownPidNamespace)
                            .map(OwnPod::markIn)
                            .orElse(""));
        }
        known = pod;
    }

    /** Logs the message once and returns it as an exception, which callers treat as a transient error. */
    DcsUnavailableException logAndCreateException(String message) {
        if (!message.equals(lastWarning)) {
            LOG.warn("Cannot use Kubernetes as the DCS: {}", message);
        }
        lastWarning = message;
        return new DcsUnavailableException(message);
    }

    private String volume() {
        Path file = stateDir.resolve("volume");
        try {
            if (!Files.exists(file) || Files.size(file) == 0) {
                Files.writeString(file, Stamp.random());
            }
            return Files.readString(file);
        } catch (IOException e) {
            LOG.warn(
                    "Cannot read or write {} ({});"
                            + " a new pod on this volume will have to wait until this pod's lease expires",
                    file,
                    e.toString());
            return Stamp.random();
        }
    }

    private static String markIn(Path log) {
        try {
            String id = Stamp.random();
            Files.writeString(log, MARK_PREFIX + id + "\n", StandardOpenOption.APPEND);
            return id;
        } catch (IOException e) {
            LOG.info(
                    "Cannot write {} ({}); if this container is killed, failover has to wait until ttl expires",
                    log,
                    e.toString());
            return "";
        }
    }

    /**
     * Returns the IDs that the pod's crashed containers wrote to their termination logs; their leases count as expired.
     * Exit code 0 is excluded: an agent that exits cleanly without revoking its lease intends to keep it.
     */
    static List<String> deadContainers(ApiObject pod) {
        return pod.json().at("/status/containerStatuses").findValues("terminated").stream()
                .filter(termination -> termination.path("exitCode").asInt() != 0)
                .flatMap(termination ->
                        MARK.matcher(termination.path("message").asText()).results())
                .map(found -> found.group(1))
                .toList();
    }
}

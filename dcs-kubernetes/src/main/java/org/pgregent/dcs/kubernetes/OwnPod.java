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
 * The pod and the container in which this agent runs.
 *
 * <p>A process cannot learn its containerID reliably: right after a restart the pod's status still names the former container. So the
 * agent writes a random mark into its termination log. The kubelet publishes that file when this very container has ended.
 */
final class OwnPod {

    static final Path TERMINATION_LOG = Path.of("/dev/termination-log");

    private static final Logger LOG = LoggerFactory.getLogger(OwnPod.class);
    private static final String MARK_WORDS = "pgregent container ";
    private static final Pattern MARK = Pattern.compile(MARK_WORDS + "([0-9a-f]{16})");

    private final ObjectName name;
    private final Optional<Path> terminationLog;
    private volatile ApiObject known;
    private final Path stateDir;
    private volatile Stamp.Origin origin = Stamp.Origin.UNKNOWN;
    private volatile String said = "";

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

    /** As it was at the last {@link #confirm}. */
    ApiObject known() {
        return known;
    }

    Stamp.Origin origin() {
        return origin;
    }

    /** After a forced deletion this process may live on beside a new pod of its name, and must not speak for that one. */
    synchronized void confirm(ApiObject pod, Map<String, String> labels) throws DcsUnavailableException {
        if (!pod.exists()) {
            throw complaint("there is no pod '" + name.name()
                    + "'; name must be the name of this agent's pod, and kubernetes.namespace its namespace");
        }
        if (terminationLog.isPresent() && known.exists() && !known.uid().equals(pod.uid())) {
            throw complaint("the pod '" + name.name()
                    + "' of this agent was deleted, and a new pod has its name; end this process");
        }
        if (!pod.labels().entrySet().containsAll(labels.entrySet())) {
            throw complaint("the pod '" + name.name() + "' has the labels " + pod.labels()
                    + ", so the other members do not see it; give it " + labels);
        }
        // Only in a process namespace of its own does the kernel end all processes before the container counts as
        // ended.
        boolean alone = !pod.json().at("/spec/shareProcessNamespace").asBoolean()
                && !pod.json().at("/spec/hostPID").asBoolean();
        if (!known.exists()) {
            origin = new Stamp.Origin(
                    pod.uid(),
                    volume(),
                    terminationLog.filter(log -> alone).map(OwnPod::markIn).orElse(""));
        }
        known = pod;
    }

    /** Logged here, because the caller takes it for a passing fault. */
    DcsUnavailableException complaint(String message) {
        if (!message.equals(said)) {
            LOG.warn("{}", message);
        }
        said = message;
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
                    "{} cannot be used ({}): a new pod on this volume will wait for the lease of this one",
                    file,
                    e.toString());
            return Stamp.random();
        }
    }

    private static String markIn(Path log) {
        try {
            String fresh = Stamp.random();
            Files.writeString(log, MARK_WORDS + fresh + "\n", StandardOpenOption.APPEND);
            return fresh;
        } catch (IOException e) {
            LOG.info(
                    "{} cannot be written ({}): if this container is killed, a failover waits for ttl",
                    log,
                    e.toString());
            return "";
        }
    }

    /** The marks of a pod's containers that have died. An agent that ends with 0 and leaves its lease wants it to last. */
    static List<String> deadContainers(ApiObject pod) {
        return pod.json().at("/status/containerStatuses").findValues("terminated").stream()
                .filter(end -> end.path("exitCode").asInt() != 0)
                .flatMap(end -> MARK.matcher(end.path("message").asText()).results())
                .map(found -> found.group(1))
                .toList();
    }
}

package org.pgregent.dcs.testkit;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import org.testcontainers.dockerclient.DockerClientConfigUtils;
import org.testcontainers.utility.DockerImageName;
import org.testcontainers.utility.ResourceReaper;

/**
 * Prepares Docker for tests by running {@code bin/dev/test-containers}, which installs missing tools and builds the
 * images locally. If the script had to start Docker, it stops Docker when this JVM exits. If Docker is unavailable, the
 * tests fail and the script prints the reason.
 */
public final class Docker {

    /** The Debian-based test image, with Java, PostgreSQL, etcd, Consul and ZooKeeper. */
    public static final DockerImageName SERVERS = DockerImageName.parse("pgregent-test-servers");

    private static boolean ready;

    private Docker() {}

    /**
     * Returns the path of {@code bin/dev/test-containers}. Searches the parent directories, because tests run in their
     * module's directory.
     */
    public static Path script() throws IOException {
        for (Path directory = Path.of("").toAbsolutePath(); directory != null; directory = directory.getParent()) {
            Path script = directory.resolve("bin/dev/test-containers");
            if (Files.isExecutable(script)) {
                return script;
            }
        }
        throw new IOException("bin/dev/test-containers was not found in or above "
                + Path.of("").toAbsolutePath());
    }

    /**
     * Waits until Docker is ready. Must be called before any Testcontainers class is used. The first call may take
     * minutes.
     */
    public static synchronized void awaitReady() throws IOException {
        if (ready) {
            return;
        }
        // The script runs until its standard input is closed, which happens when this JVM exits.
        Process script = new ProcessBuilder(script().toString(), "hold")
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
        BufferedReader output =
                new BufferedReader(new InputStreamReader(script.getInputStream(), StandardCharsets.UTF_8));
        if (!"ready".equals(output.readLine())) {
            throw new IOException("bin/dev/test-containers could not prepare Docker; see its output above");
        }
        cleanUpWithoutRegistry();
        findHostWithoutRegistry();
        ready = true;
    }

    /**
     * Makes Testcontainers remove containers with a JVM shutdown hook instead of its helper container Ryuk, whose image
     * would have to be pulled from a registry. The official switch is the environment variable
     * TESTCONTAINERS_RYUK_DISABLED, but a test cannot set its own environment, so this method installs the hook by
     * reflection.
     */
    private static void cleanUpWithoutRegistry() throws IOException {
        try {
            Constructor<?> hook = Class.forName("org.testcontainers.utility.JVMHookResourceReaper")
                    .getDeclaredConstructor();
            hook.setAccessible(true);
            Field used = ResourceReaper.class.getDeclaredField("instance");
            used.setAccessible(true);
            used.set(null, hook.newInstance());
        } catch (ReflectiveOperationException e) {
            throw new IOException(
                    "could not disable Ryuk by reflection; adapt this method to the Testcontainers version in use", e);
        }
    }

    /**
     * Makes Testcontainers reach published ports on localhost, by presetting its cached default gateway to empty.
     * Otherwise, if this process runs in a container, Testcontainers asks Docker for the gateway of its bridge network.
     * A newly installed Docker reports none, and Testcontainers would then pull an image from a registry to find it.
     */
    private static void findHostWithoutRegistry() throws IOException {
        try {
            Field gateway = DockerClientConfigUtils.class.getDeclaredField("defaultGateway");
            gateway.setAccessible(true);
            AtomicReference.class.getMethod("set", Object.class).invoke(gateway.get(null), Optional.empty());
        } catch (ReflectiveOperationException e) {
            throw new IOException(
                    "could not clear the default gateway by reflection;"
                            + " adapt this method to the Testcontainers version in use",
                    e);
        }
    }
}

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
 * Starts Docker by {@code bin/test-containers}, which installs what is missing and builds the images on this machine. If the
 * script had to start Docker, it stops it after this process. Without Docker the tests fail, with the script's reason in their
 * output.
 */
public final class Docker {

    /** Debian with Java, PostgreSQL, etcd, Consul and ZooKeeper. */
    public static final DockerImageName SERVERS = DockerImageName.parse("pgregent-test-servers");

    private static boolean ready;

    private Docker() {}

    /** Searches the parent folders, because a test runs in its module's folder. */
    public static Path script() throws IOException {
        for (Path folder = Path.of("").toAbsolutePath(); folder != null; folder = folder.getParent()) {
            Path script = folder.resolve("bin/test-containers");
            if (Files.isExecutable(script)) {
                return script;
            }
        }
        throw new IOException("bin/test-containers is in none of the folders above "
                + Path.of("").toAbsolutePath());
    }

    /** Call this before any class of Testcontainers. The first call may take minutes. */
    public static synchronized void awaitReady() throws IOException {
        if (ready) {
            return;
        }
        // The script runs until its standard input ends, and that is when this process ends.
        Process script = new ProcessBuilder(script().toString(), "hold")
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
        BufferedReader output =
                new BufferedReader(new InputStreamReader(script.getInputStream(), StandardCharsets.UTF_8));
        if (!"ready".equals(output.readLine())) {
            throw new IOException("bin/test-containers could not get Docker ready; its reason is in the output above");
        }
        cleanUpWithoutRegistry();
        findHostWithoutRegistry();
        ready = true;
    }

    /**
     * Testcontainers removes containers either by a helper container, Ryuk, whose image comes from a registry, or by a shutdown
     * hook in this JVM. It uses the hook if the environment has TESTCONTAINERS_RYUK_DISABLED. A test cannot set its own
     * environment, so this method installs the hook itself.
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
            throw new IOException("this version of Testcontainers is made otherwise; see the comment here", e);
        }
    }

    /**
     * If this process runs in a container, Testcontainers reaches published ports through the gateway of Docker's bridge. A newly
     * installed Docker reports none, and Testcontainers would pull an image to find it. With no gateway it uses localhost.
     */
    private static void findHostWithoutRegistry() throws IOException {
        try {
            Field gateway = DockerClientConfigUtils.class.getDeclaredField("defaultGateway");
            gateway.setAccessible(true);
            AtomicReference.class.getMethod("set", Object.class).invoke(gateway.get(null), Optional.empty());
        } catch (ReflectiveOperationException e) {
            throw new IOException("this version of Testcontainers finds the host otherwise; see the comment here", e);
        }
    }
}

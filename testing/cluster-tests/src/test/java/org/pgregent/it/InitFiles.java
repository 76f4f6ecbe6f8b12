package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;
import org.pgregent.core.cluster.Json;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Configures a test cluster with the files that {@code regent init --out} writes. Each node has its own loopback
 * address. Only paths, the superuser's password and the watchdog are changed, so TLS, the timers and all modes are the
 * real ones.
 */
public final class InitFiles {

    /** The tests use the PgBouncer of Debian testing, whichever version that is. */
    public static final String ANY_PGBOUNCER = "--accept-pgbouncer-advisories";

    private static final String CONFIG_DIR = "/config-dir";

    private InitFiles() {}

    /** Creates the cluster without starting it. The configuration "file" of each node is a directory. */
    static ClusterHarness cluster(String name) throws Exception {
        String network = "127.%d.%d."
                .formatted(
                        ThreadLocalRandom.current().nextInt(201, 255),
                        ThreadLocalRandom.current().nextInt(256));
        List<DemoNode.Host> hosts = IntStream.rangeClosed(1, 3)
                .mapToObj(number -> new DemoNode.Host(network + number, List.of()))
                .toList();
        return cluster(name, hosts);
    }

    /** Creates a cluster that uses the PgBouncer of Debian testing. */
    public static ClusterHarness withPgBouncer(String name, List<DemoNode.Host> hosts, String... options)
            throws Exception {
        String program = currentPgBouncer();
        ClusterHarness harness = cluster(name, hosts, options);
        for (DemoNode node : harness.nodes()) {
            harness.edit(node, config -> {
                ClusterHarness.section(config, "regent").put("pgbouncer", program);
                return config;
            });
        }
        return harness;
    }

    static String currentPgBouncer() throws Exception {
        Process install = new ProcessBuilder(
                        "flock", "/run/lock/pgregent-guides", "../../bin/dev/install-current", "tools")
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
        String directory = install.inputReader().readLine();
        assertThat(install.waitFor()).as("bin/dev/install-current tools").isZero();
        return directory + "/pgbouncer";
    }

    /** The cluster is tuned for little memory. */
    static ClusterHarness cluster(String name, List<DemoNode.Host> hosts, String... options) throws Exception {
        int port = FreePorts.take();
        List<Integer> ports = hosts.stream()
                .flatMap(host -> Stream.of(port, 8008, 2888, 3888, 2181))
                .toList();
        ClusterHarness harness = ClusterHarness.create(name, hosts, ClusterHarness.SHORT_TTL, ports);
        Path generated = harness.cluster().directory().resolve("generated");
        List<String> init =
                new ArrayList<>(List.of(BuildArtifacts.command("regent").toString(), "init"));
        init.addAll(List.of("--out", generated.toString(), "--config-dir", CONFIG_DIR, "--port", "" + port));
        init.addAll(List.of("--postgres-version", "" + TestedPostgres.major(), "--memory", "1GB"));
        init.addAll(List.of(options));
        harness.nodes()
                .forEach(node -> init.addAll(
                        List.of("--node", node.name() + "=" + node.host().address())));
        ClusterHarness.run(init.toArray(String[]::new));
        for (DemoNode node : harness.nodes()) {
            install(generated.resolve(node.name()), node, harness.cluster().password());
        }
        harness.trust(tls(harness));
        return harness;
    }

    private static void install(Path generated, DemoNode node, String password) throws Exception {
        Files.delete(node.configFile());
        Path settings = Files.move(generated, node.configFile()).resolve("node.yml");
        Files.writeString(
                settings,
                Files.readString(settings)
                        .replace(CONFIG_DIR, node.configFile().toString())
                        .replaceFirst(
                                "/var/lib/postgresql/\\d+/ha", node.dataDir().toString())
                        .replace("/var/lib/postgresql", node.directory().toString())
                        .replaceFirst(
                                "/usr/lib/postgresql/\\d+/bin",
                                TestedPostgres.binDir().toString())
                        .replaceFirst("(?s)(superuser:.*?password: \"?)\\w+", "$1" + password));
        Path bootstrap = node.configFile().resolve("bootstrap.yml");
        if (Files.exists(bootstrap)) {
            Files.writeString(
                    bootstrap,
                    Files.readString(bootstrap)
                            .replaceFirst(
                                    "/usr/lib/postgresql/\\d+/bin",
                                    TestedPostgres.binDir().toString()));
        }
        // The test kills primaries, after which a real watchdog would reboot this machine.
        Map<String, Object> local = Map.of(
                "regent", Map.of("state_dir", node.stateDir().toString()),
                "watchdog", Map.of("mode", "off"),
                "postgresql",
                        Map.of(
                                "parameters",
                                Map.of(
                                        "unix_socket_directories",
                                        node.directory().toString())));
        Files.writeString(node.configFile().resolve(ClusterHarness.EDITED_FILE), Json.spaced(local));
        ClusterHarness.run(
                "chown",
                "-R",
                "--reference=" + node.directory(),
                node.configFile().toString());
    }

    static Path ca(ClusterHarness harness) {
        return harness.nodes().get(0).configFile().resolve("ca.crt");
    }

    static SSLContext tls(ClusterHarness harness) throws IOException, GeneralSecurityException {
        KeyStore trusted = KeyStore.getInstance("PKCS12");
        trusted.load(null, null);
        try (InputStream ca = Files.newInputStream(ca(harness))) {
            trusted.setCertificateEntry(
                    "ca", CertificateFactory.getInstance("X.509").generateCertificate(ca));
        }
        TrustManagerFactory trust = TrustManagerFactory.getInstance("PKIX");
        trust.init(trusted);
        SSLContext tls = SSLContext.getInstance("TLS");
        tls.init(null, trust.getTrustManagers(), null);
        return tls;
    }
}

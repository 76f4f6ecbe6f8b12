package org.pgregent.dcs.zookeeper;

import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.ServiceLoader;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsProvider;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;

/**
 * The program that {@link MinimalClassPathIT} runs with only this module's runtime dependencies. It must not use the
 * test kit.
 */
final class MinimalClassPathMain {

    private static final Duration TTL = Duration.ofSeconds(40);
    private static final Duration CALL = Duration.ofSeconds(20);

    private MinimalClassPathMain() {}

    /**
     * @param args the working directory, the CA file, the certificate file, the key file, the external server's address
     *     and the embedded server's address
     */
    public static void main(String[] args) throws Exception {
        Path directory = Path.of(args[0]);
        Map<String, Object> tls = Map.of("cacert", args[1], "cert", args[2], "key", args[3]);
        DcsProvider provider = ServiceLoader.load(DcsProvider.class).findFirst().orElseThrow();

        Map<String, Object> external = new HashMap<>(tls);
        external.putAll(Map.of("use_ssl", true, "hosts", List.of(args[4]), "tick_time", 500));
        writeAndRead(provider, external, directory.resolve("outside"));
        System.out.println("outside: written and read");

        Map<String, Object> embedded = new HashMap<>(tls);
        embedded.putAll(
                Map.of("id", 1, "data_dir", directory.resolve("data").toString(), "servers", Map.of("1", args[5])));
        writeAndRead(provider, Map.of("embedded", embedded), directory.resolve("embedded"));
        System.out.println("embedded: written and read");
        System.exit(0);
    }

    private static void writeAndRead(DcsProvider provider, Map<String, Object> section, Path state) throws Exception {
        Files.createDirectory(state);
        try (Dcs dcs = provider.connect(new DcsConfig("zookeeper", section, "n1", state, TTL))) {
            Lease lease = grantWithRetry(dcs);
            byte[] value = "alone".getBytes(StandardCharsets.UTF_8);
            if (!dcs.put("/alone/a", value, Expect.absent(), Optional.of(lease), CALL)
                            .written()
                    || !dcs.readAll("/alone", CALL)
                            .get("/alone/a")
                            .orElseThrow()
                            .text()
                            .equals("alone")) {
                throw new IllegalStateException("the write failed or a different value was read back");
            }
        }
    }

    /** Requests a lease and retries while the server is unavailable, because it may still be starting. */
    private static Lease grantWithRetry(Dcs dcs) throws DcsException {
        long deadline = System.nanoTime() + Duration.ofSeconds(90).toNanos();
        while (true) {
            try {
                return dcs.grant(TTL, CALL);
            } catch (DcsUnavailableException notYet) {
                if (System.nanoTime() - deadline > 0) {
                    throw notYet;
                }
            }
        }
    }
}

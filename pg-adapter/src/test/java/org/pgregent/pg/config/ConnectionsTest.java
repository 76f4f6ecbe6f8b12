package org.pgregent.pg.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.pg.PgFixture;
import org.pgregent.pg.config.PgConfig.Credentials;
import org.pgregent.pg.config.PgConfig.HostPort;
import org.pgregent.pg.process.Deadline;

/** Finds out where the local server listens after its address was changed in the configuration. */
public class ConnectionsTest {

    private static final int STARTUP = 3 << 16;
    private static final int CLEAR_PASSWORD = 3;

    @TempDir
    private Path folder;

    @Test
    void theServerIsAskedWhereItWasToldToListen() throws Exception {
        PgConfig config = PgFixture.config(folder, "n1", 5432, PgFixture.USERS);
        Connections connections = new Connections(config, new PgPass(config.folders(), config.authentication()));
        HostPort wanted = config.network().local();
        assertThat(connections.here()).isEqualTo(wanted);
        assertThat(connections.isWhereWanted()).isTrue();

        Path lock = Files.createDirectories(config.dataDir()).resolve("postmaster.pid");
        Process server = server(config, "--listen_addresses=10.0.0.1,10.0.0.2", "--max_connections=9", "--port=5433");
        try {
            Files.writeString(lock, server.pid() + "\n");
            assertThat(connections.here()).isEqualTo(new HostPort("10.0.0.1", 5433));
            assertThat(connections.isWhereWanted()).isFalse();
        } finally {
            server.destroyForcibly().waitFor();
        }
        assertThat(connections.here()).as("after its end").isEqualTo(wanted);

        // A server that was started by hand has its address in the lock file.
        Process byHand = server(config, "-D", "/x");
        try {
            Files.writeString(lock, byHand.pid() + "\n");
            assertThat(connections.here()).isEqualTo(wanted);
        } finally {
            byHand.destroyForcibly().waitFor();
        }
    }

    /** While PostgreSQL is down, another program may listen on its port and ask for the password in clear text. */
    @Test
    void aPasswordIsNotSentInClearIfThatIsForbidden() throws Exception {
        try (ServerSocket impostor = new ServerSocket(0, 5, InetAddress.getLoopbackAddress())) {
            CompletableFuture<String> heard = CompletableFuture.supplyAsync(() -> askForPassword(impostor));
            Credentials user = new Credentials("postgres", Optional.of("secret"), Map.of("require_auth", "!password"));
            PgConfig config = PgFixture.config(
                    folder, "n1", impostor.getLocalPort(), new PgConfig.Authentication(user, user, user));
            Connections connections = new Connections(config, new PgPass(config.folders(), config.authentication()));
            assertThatThrownBy(() -> connections.local("test", Deadline.in(Duration.ofSeconds(30))))
                    .isInstanceOf(SQLException.class);
            assertThat(heard.get(30, TimeUnit.SECONDS)).isEmpty();
        }
    }

    /** The user allows clear text with {@code require_auth: ''}. */
    @Test
    void anEmptyRequireAuthAllowsAClearPassword() throws Exception {
        try (ServerSocket impostor = new ServerSocket(0, 5, InetAddress.getLoopbackAddress())) {
            CompletableFuture<String> heard = CompletableFuture.supplyAsync(() -> askForPassword(impostor));
            Credentials user = new Credentials("postgres", Optional.of("secret"), Map.of("require_auth", ""));
            PgConfig config = PgFixture.config(
                    folder, "n1", impostor.getLocalPort(), new PgConfig.Authentication(user, user, user));
            Connections connections = new Connections(config, new PgPass(config.folders(), config.authentication()));
            assertThatThrownBy(() -> connections.local("test", Deadline.in(Duration.ofSeconds(30))))
                    .isInstanceOf(SQLException.class);
            assertThat(heard.get(30, TimeUnit.SECONDS)).contains("secret");
        }
    }

    /** Asks a client for its password in clear text, and returns what it sends. */
    public static String askForPassword(ServerSocket server) {
        try (Socket client = server.accept()) {
            DataInputStream in = new DataInputStream(client.getInputStream());
            DataOutputStream out = new DataOutputStream(client.getOutputStream());
            int length = in.readInt();
            int code = in.readInt();
            while (code != STARTUP) {
                in.skipNBytes(length - 8);
                out.write('N');
                length = in.readInt();
                code = in.readInt();
            }
            in.skipNBytes(length - 8);
            out.write('R');
            out.writeInt(8);
            out.writeInt(CLEAR_PASSWORD);
            // The client closes the connection, or sends its password:
            // a type byte, the length including its own four bytes, and the text.
            return in.read() < 0 ? "" : new String(in.readNBytes(in.readInt() - 4), StandardCharsets.US_ASCII);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** A process that works in the data folder and has the command line of a server. */
    private static Process server(PgConfig config, String... arguments) throws IOException {
        List<String> command = new ArrayList<>(List.of("sh", "-c", "echo; read x", "postgres"));
        command.addAll(List.of(arguments));
        Process process =
                new ProcessBuilder(command).directory(config.dataDir().toFile()).start();
        assertThat(process.getInputStream().read()).as("it runs").isEqualTo('\n');
        return process;
    }
}

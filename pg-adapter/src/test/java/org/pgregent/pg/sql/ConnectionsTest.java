package org.pgregent.pg.sql;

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
import org.pgregent.core.model.HostAndPort;
import org.pgregent.host.Deadline;
import org.pgregent.pg.PgFixture;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgConfig.Credentials;
import org.pgregent.pg.config.PgPass;

/** Tests connections to the local server: the address after a configuration change, and cleartext passwords. */
public class ConnectionsTest {

    private static final int STARTUP = 3 << 16;
    private static final int CLEAR_PASSWORD = 3;

    @TempDir
    private Path tempDir;

    @Test
    void connectsToTheAddressThatTheServerWasStartedWith() throws Exception {
        PgConfig config = PgFixture.config(tempDir, "n1", 5432, PgFixture.USERS);
        Connections connections = new Connections(config, new PgPass(config.directories(), config.authentication()));
        HostAndPort wanted = config.network().local();
        assertThat(connections.localAddress()).isEqualTo(wanted);
        assertThat(connections.listensAsConfigured()).isTrue();

        Path lock = Files.createDirectories(config.dataDir()).resolve("postmaster.pid");
        Process server = server(config, "--listen_addresses=10.0.0.1,10.0.0.2", "--max_connections=9", "--port=5433");
        try {
            Files.writeString(lock, server.pid() + "\n");
            assertThat(connections.localAddress()).isEqualTo(new HostAndPort("10.0.0.1", 5433));
            assertThat(connections.listensAsConfigured()).isFalse();
        } finally {
            server.destroyForcibly().waitFor();
        }
        assertThat(connections.localAddress()).as("after the server has exited").isEqualTo(wanted);

        // A manually started server has no address on its command line, so the agent uses the configured address.
        Process manualServer = server(config, "-D", "/x");
        try {
            Files.writeString(lock, manualServer.pid() + "\n");
            assertThat(connections.localAddress()).isEqualTo(wanted);
        } finally {
            manualServer.destroyForcibly().waitFor();
        }
    }

    /** While PostgreSQL is down, another program could listen on its port and request a cleartext password. */
    @Test
    void aPasswordIsNotSentInClearIfThatIsForbidden() throws Exception {
        try (ServerSocket impostor = new ServerSocket(0, 5, InetAddress.getLoopbackAddress())) {
            CompletableFuture<String> received =
                    CompletableFuture.supplyAsync(() -> requestCleartextPassword(impostor));
            Credentials user = new Credentials("postgres", Optional.of("secret"), Map.of("require_auth", "!password"));
            PgConfig config = PgFixture.config(
                    tempDir, "n1", impostor.getLocalPort(), new PgConfig.Authentication(user, user, user));
            Connections connections =
                    new Connections(config, new PgPass(config.directories(), config.authentication()));
            assertThatThrownBy(() -> connections.local("test", Deadline.in(Duration.ofSeconds(30))))
                    .isInstanceOf(SQLException.class);
            assertThat(received.get(30, TimeUnit.SECONDS)).isEmpty();
        }
    }

    /** The operator can allow cleartext passwords with {@code require_auth: ''}. */
    @Test
    void anEmptyRequireAuthAllowsAClearPassword() throws Exception {
        try (ServerSocket impostor = new ServerSocket(0, 5, InetAddress.getLoopbackAddress())) {
            CompletableFuture<String> received =
                    CompletableFuture.supplyAsync(() -> requestCleartextPassword(impostor));
            Credentials user = new Credentials("postgres", Optional.of("secret"), Map.of("require_auth", ""));
            PgConfig config = PgFixture.config(
                    tempDir, "n1", impostor.getLocalPort(), new PgConfig.Authentication(user, user, user));
            Connections connections =
                    new Connections(config, new PgPass(config.directories(), config.authentication()));
            assertThatThrownBy(() -> connections.local("test", Deadline.in(Duration.ofSeconds(30))))
                    .isInstanceOf(SQLException.class);
            assertThat(received.get(30, TimeUnit.SECONDS)).contains("secret");
        }
    }

    /** Acts as a PostgreSQL server that requests a cleartext password, and returns what the client sends. */
    public static String requestCleartextPassword(ServerSocket server) {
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
            // The client either disconnects or sends a password message: a type byte, a four-byte length that includes
            // itself, and the password.
            return in.read() < 0 ? "" : new String(in.readNBytes(in.readInt() - 4), StandardCharsets.US_ASCII);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Starts a fake postmaster: a process that runs in the data directory with a server's command line. */
    private static Process server(PgConfig config, String... arguments) throws IOException {
        List<String> command = new ArrayList<>(List.of("sh", "-c", "echo; read x", "postgres"));
        command.addAll(List.of(arguments));
        Process process =
                new ProcessBuilder(command).directory(config.dataDir().toFile()).start();
        assertThat(process.getInputStream().read())
                .as("the fake postmaster is running")
                .isEqualTo('\n');
        return process;
    }
}

package org.pgregent.pg.process;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;

import java.io.IOException;
import java.net.ConnectException;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class UnixSocketTest {

    @TempDir
    Path tempDir;

    private ServerSocketChannel server;
    private SocketChannel other;
    private Socket socket;

    @BeforeEach
    void connect() throws IOException {
        Path file = tempDir.resolve(".s.PGSQL.5432");
        Files.writeString(tempDir.resolve("postmaster.pid"), "1\n/data\n0\n5432\n" + tempDir + "\nlocalhost\n");
        server = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
        server.bind(UnixDomainSocketAddress.of(file));
        assertThat(UnixSocketFactory.of(tempDir)).contains(file);
        socket = new UnixSocketFactory(file.toString()).createSocket();
        other = server.accept();
    }

    @AfterEach
    void close() throws IOException {
        socket.close();
        other.close();
        server.close();
    }

    @Test
    void transfersMoreThanTheSocketBufferHolds() throws Exception {
        byte[] payload = new byte[5_000_000];
        payload[4_999_999] = 7;
        CompletableFuture<Void> echo = CompletableFuture.runAsync(() -> {
            ByteBuffer all = ByteBuffer.allocate(payload.length);
            try {
                while (all.hasRemaining()) {
                    other.read(all);
                }
                all.flip();
                while (all.hasRemaining()) {
                    other.write(all);
                }
            } catch (IOException e) {
                throw new java.io.UncheckedIOException(e);
            }
        });
        socket.getOutputStream().write(payload);
        assertThat(socket.getInputStream().readNBytes(payload.length)).isEqualTo(payload);
        echo.get(60, TimeUnit.SECONDS);
        other.close();
        assertThat(socket.getInputStream().read()).isEqualTo(-1);
    }

    @Test
    void honorsTheReadTimeout() throws Exception {
        socket.setSoTimeout(50);
        assertThatThrownBy(() -> socket.getInputStream().read()).isInstanceOf(SocketTimeoutException.class);
        assertThat(socket.isClosed()).isFalse();
    }

    @Test
    void closingWakesAWaitingThread() throws Exception {
        CompletableFuture<Integer> reading = CompletableFuture.supplyAsync(() -> {
            try {
                return socket.getInputStream().read();
            } catch (IOException closed) {
                return -2;
            }
        });
        socket.close();
        assertThat(reading.get(60, TimeUnit.SECONDS)).isEqualTo(-2);
    }

    @Test
    void connectFailsInsteadOfBlockingIfTheBacklogIsFull() throws Exception {
        Path file = tempDir.resolve("hangs");
        List<Socket> waiting = new ArrayList<>();
        try (ServerSocketChannel hanging = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
            hanging.bind(UnixDomainSocketAddress.of(file), 1);
            assertTimeoutPreemptively(Duration.ofMinutes(1), () -> assertThatThrownBy(() -> {
                        while (waiting.size() < 100) {
                            waiting.add(new UnixSocketFactory(file.toString()).createSocket());
                        }
                    })
                    .isInstanceOf(ConnectException.class));
        } finally {
            for (Socket one : waiting) {
                one.close();
            }
        }
    }

    @Test
    void aSocketWithoutAListenerRefusesTheConnection() {
        assertThatThrownBy(() -> new UnixSocketFactory(tempDir.resolve("none").toString()).createSocket())
                .isInstanceOf(ConnectException.class);
    }
}

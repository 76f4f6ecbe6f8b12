package org.pgregent.rest;

import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import org.pgregent.core.cluster.Json;
import org.pgregent.host.StateEntry;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A Unix socket in the private state directory that sends the member list to each client. It saves a local {@code
 * regentctl list} the TLS handshake, which would double the command's run time.
 */
public final class MembersSocket implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(MembersSocket.class);

    private final Thread thread;

    public MembersSocket(Path stateDir, RestApi api) {
        thread = new Thread(() -> serve(StateEntry.MEMBERS_SOCKET.in(stateDir), api), "members-socket");
        thread.setDaemon(true);
        thread.start();
    }

    private static void serve(Path file, RestApi api) {
        try (ServerSocketChannel server = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
            Files.deleteIfExists(file);
            server.bind(UnixDomainSocketAddress.of(file));
            while (true) {
                answer(server.accept(), api);
            }
        } catch (IOException e) {
            LOG.debug("{} is closed, so regentctl asks the DCS instead", file, e);
        }
    }

    private static void answer(SocketChannel caller, RestApi api) {
        try (caller) {
            caller.write(StandardCharsets.UTF_8.encode(Json.spaced(api.members())));
        } catch (IOException e) {
            LOG.debug("A caller of {} has not waited for the answer", StateEntry.MEMBERS_SOCKET, e);
        }
    }

    @Override
    public void close() {
        thread.interrupt();
    }
}

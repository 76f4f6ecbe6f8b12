package org.pgregent.dcs.zookeeper.embedded;

import io.netty.bootstrap.ServerBootstrap;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufUtil;
import io.netty.buffer.Unpooled;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInitializer;
import io.netty.channel.ChannelOutboundHandlerAdapter;
import io.netty.channel.ChannelPromise;
import io.netty.handler.codec.ByteToMessageDecoder;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.apache.jute.BinaryInputArchive;
import org.apache.jute.BinaryOutputArchive;
import org.apache.jute.Record;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.MultiOperationRecord;
import org.apache.zookeeper.ZooDefs.OpCode;
import org.apache.zookeeper.proto.AuthPacket;
import org.apache.zookeeper.proto.CheckVersionRequest;
import org.apache.zookeeper.proto.CreateRequest;
import org.apache.zookeeper.proto.CreateTTLRequest;
import org.apache.zookeeper.proto.DeleteRequest;
import org.apache.zookeeper.proto.ReconfigRequest;
import org.apache.zookeeper.proto.SetACLRequest;
import org.apache.zookeeper.proto.SetDataRequest;
import org.apache.zookeeper.server.ServerCnxnFactory;
import org.apache.zookeeper.server.ZooKeeperServer;
import org.apache.zookeeper.server.command.FourLetterCommands;
import org.pgregent.host.net.Handshakes;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Filters the requests on the client port. Until a connection has sent the agents' password, ZooKeeper sees only its
 * request for a session, and the gate answers every other request with NoAuth. ZooKeeper's ACLs do not suffice: without
 * credentials, a client can set watches until the heap is full, or stop the quorum with an unparsable write.
 *
 * <p>ZooKeeper derives a session's password from the session's ID alone, and the IDs are consecutive. A stranger could
 * therefore take over the leader's session, which is its lease. The gate appends a signature to each session password.
 */
final class ClientPortGate {

    private static final Logger LOG = LoggerFactory.getLogger(ClientPortGate.class);

    /**
     * Limits for a client that has not authenticated yet. A genuine session request or authentication request is only
     * about 100 bytes long.
     */
    private static final int REQUEST_BYTES_MAX = 4096;

    private static final int REQUESTS_MAX = 64;

    /** The offsets of the session ID in the request for a session and in the response. The password follows it. */
    private static final int REQUESTED_ID = 20;

    private static final int GRANTED_ID = 12;
    private static final int PASSWORD_BYTES = 16;

    /** A request begins with its length, its number and its type. */
    private static final int HEADER_BYTES = 12;

    /**
     * The write requests, which the gate parses before it passes them on. If the ZooKeeper leader receives a write that
     * it cannot parse, it assigns a transaction ID twice and then stops committing.
     */
    private static final Map<Integer, Supplier<Record>> WRITES = Map.ofEntries(
            Map.entry(OpCode.create, CreateRequest::new),
            Map.entry(OpCode.create2, CreateRequest::new),
            Map.entry(OpCode.createContainer, CreateRequest::new),
            Map.entry(OpCode.createTTL, CreateTTLRequest::new),
            Map.entry(OpCode.delete, DeleteRequest::new),
            Map.entry(OpCode.setData, SetDataRequest::new),
            Map.entry(OpCode.setACL, SetACLRequest::new),
            Map.entry(OpCode.reconfig, ReconfigRequest::new),
            Map.entry(OpCode.check, CheckVersionRequest::new),
            Map.entry(OpCode.multi, MultiOperationRecord::new));

    private final EmbeddedSettings settings;
    private final ServerCnxnFactory factory;
    private final byte[] credentials;

    private ClientPortGate(EmbeddedSettings settings, ServerCnxnFactory factory) throws IOException {
        this.settings = settings;
        this.factory = factory;
        ByteArrayOutputStream packet = new ByteArrayOutputStream();
        new AuthPacket(0, "digest", settings.clientAuth().get("digest"))
                .serialize(BinaryOutputArchive.getArchive(packet), "");
        this.credentials = packet.toByteArray();
    }

    /** Adds the gate to a factory that is not listening yet. The settings must have a secret. */
    static void install(ServerCnxnFactory factory, EmbeddedSettings settings, Handshakes handshakes)
            throws IOException {
        ClientPortGate gate = new ClientPortGate(settings, factory);
        ServerBootstrap bootstrap = ZooKeeperInternals.bootstrap(factory);
        ChannelHandler zooKeeper = bootstrap.config().childHandler();
        bootstrap.childHandler(new ChannelInitializer<>() {
            @Override
            protected void initChannel(Channel channel) {
                CompletableFuture<Void> handshake =
                        handshakes.begin(channel::close, ((InetSocketAddress) channel.remoteAddress()).getAddress());
                if (!handshake.isDone()) {
                    Connection connection = gate.new Connection(handshake);
                    channel.closeFuture().addListener(closed -> connection.closed());
                    channel.pipeline().addLast(zooKeeper);
                    // The gate comes after TLS, and before ZooKeeper's own handler.
                    String last = channel.pipeline().lastContext().name();
                    channel.pipeline().addBefore(last, null, connection).addBefore(last, null, connection.signer);
                }
            }
        });
    }

    private byte[] signature(long session) {
        return Arrays.copyOf(settings.sign("session " + session), PASSWORD_BYTES);
    }

    /**
     * Returns a copy of the frame with its session password replaced. {@code id} is the offset of the session ID, which
     * the password follows.
     */
    private static ByteBuf withPassword(ByteBuf frame, int id, byte[] password) {
        int start = id + Long.BYTES;
        int end = start + Integer.BYTES + frame.getInt(start);
        ByteBuf copy = Unpooled.buffer()
                .writeBytes(frame, 0, start)
                .writeInt(password.length)
                .writeBytes(password)
                .writeBytes(frame, end, frame.writerIndex() - end);
        return copy.setInt(0, copy.writerIndex() - Integer.BYTES);
    }

    private static byte[] password(ByteBuf frame, int id) throws IOException {
        int length = frame.getInt(id + Long.BYTES);
        if (length < 0 || length > 2 * PASSWORD_BYTES) {
            throw new IOException("a session password has " + length + " bytes");
        }
        return ByteBufUtil.getBytes(frame, id + Long.BYTES + Integer.BYTES, length);
    }

    /** The state of one connection. Only its event loop uses it. */
    private final class Connection extends ByteToMessageDecoder {
        private final CompletableFuture<Void> handshake;
        private int requests;
        private boolean authenticated;
        private boolean ignoring;
        private boolean resumes;
        private long session;

        /**
         * Adds the signature to the password in the response that grants a session. That response must reach the client
         * first, but another thread sends it, so replies to later requests are held back until it is written.
         */
        final ChannelHandler signer = new ChannelOutboundHandlerAdapter() {
            private final List<Runnable> overtaking = new ArrayList<>();

            @Override
            public void write(ChannelHandlerContext context, Object message, ChannelPromise promise)
                    throws IOException {

                if (requests == 0 || !(message instanceof ByteBuf frame) || !frame.isReadable()) {
                    context.write(message, promise);
                    return;
                }
                // The second int tells the frames apart. In the session response it is the protocol version, 0. In any
                // other reply it is the request's number, which is never 0.
                if (frame.getInt(Integer.BYTES) != 0) {
                    overtaking.add(() -> context.write(frame, promise));
                    return;
                }
                session = frame.getLong(GRANTED_ID);
                ByteBuf signed = Unpooled.wrappedBuffer(password(frame, GRANTED_ID), signature(session));
                context.write(withPassword(frame, GRANTED_ID, ByteBufUtil.getBytes(signed)), promise);
                frame.release();
                overtaking.forEach(Runnable::run);
                context.pipeline().remove(this);
            }
        };

        Connection(CompletableFuture<Void> handshake) {
            this.handshake = handshake;
        }

        @Override
        protected void decode(ChannelHandlerContext context, ByteBuf in, List<Object> out) {
            try {
                if (!ignoring && in.readableBytes() >= Integer.BYTES) {
                    readRequest(context, in, out);
                }
            } catch (IOException | RuntimeException e) {
                LOG.debug("Closing the ZooKeeper connection of {}: {}", context.channel(), e.toString());
                ignoring = true;
                context.close();
            }
            if (ignoring) {
                in.skipBytes(in.readableBytes());
            }
        }

        private void readRequest(ChannelHandlerContext context, ByteBuf in, List<Object> out) throws IOException {
            int length = in.getInt(in.readerIndex());
            if (requests == 0 && length == FourLetterCommands.srvrCmd) {
                out.add(in.readRetainedSlice(Integer.BYTES));
                ignoring = true;
            } else if (length < 0 || length > (authenticated ? BinaryInputArchive.maxBuffer : REQUEST_BYTES_MAX)) {
                throw new IOException("a request has " + length + " bytes");
            } else if (in.readableBytes() >= Integer.BYTES + length) {
                ByteBuf frame = in.readSlice(Integer.BYTES + length);
                if (requests == 0) {
                    requests++;
                    connect(context, frame, out);
                } else if (authenticated || authenticates(frame)) {
                    requireWellFormed(frame);
                    out.add(frame.retain());
                } else {
                    refuse(context, frame);
                }
            }
        }

        private void connect(ChannelHandlerContext context, ByteBuf frame, List<Object> out) throws IOException {
            long requested = frame.getLong(REQUESTED_ID);
            byte[] password = password(frame, REQUESTED_ID);
            resumes = requested != 0;
            if (!resumes) {
                out.add(frame.retain());
                return;
            }
            byte[] signature = Arrays.copyOfRange(password, PASSWORD_BYTES, 2 * PASSWORD_BYTES);
            ZooKeeperServer server = factory.getZooKeeperServer();
            if (MessageDigest.isEqual(signature, signature(requested))) {
                out.add(withPassword(frame, REQUESTED_ID, Arrays.copyOf(password, PASSWORD_BYTES)));
            } else if (server != null && server.isRunning()) {
                // The signature is wrong, as when an agent saved its session under an older secret. A response of
                // zeros tells the client that the session has expired.
                ignoring = true;
                context.writeAndFlush(Unpooled.buffer()
                        .writeInt(GRANTED_ID + Long.BYTES + PASSWORD_BYTES + 1)
                        .writeZero(GRANTED_ID + Long.BYTES - Integer.BYTES)
                        .writeInt(PASSWORD_BYTES)
                        .writeZero(PASSWORD_BYTES + 1));
            } else {
                throw new IOException("the session's password is wrong");
            }
        }

        private boolean authenticates(ByteBuf frame) {
            authenticated = type(frame) == OpCode.auth && MessageDigest.isEqual(credentials, content(frame));
            if (authenticated) {
                handshake.complete(null);
            }
            return authenticated;
        }

        /**
         * Answers with NoAuth, as an ACL would, so that an agent with the wrong secret can report why it was refused.
         */
        private void refuse(ChannelHandlerContext context, ByteBuf frame) throws IOException {
            if (++requests > REQUESTS_MAX) {
                throw new IOException("the client does not authenticate");
            }
            context.writeAndFlush(Unpooled.buffer()
                    .writeInt(Integer.BYTES + Long.BYTES + Integer.BYTES)
                    .writeInt(frame.getInt(Integer.BYTES))
                    .writeLong(0)
                    .writeInt(KeeperException.Code.NOAUTH.intValue()));
        }

        /**
         * Closes the session of a client that disconnects without having authenticated. Such sessions would otherwise
         * last for up to ten minutes, so an attacker could fill the heap with them.
         */
        void closed() {
            handshake.complete(null);
            ZooKeeperServer server = factory.getZooKeeperServer();
            // A session with ephemeral keys is kept. Only an agent can have created those keys, and it may have resumed
            // the session on another server.
            if (!authenticated
                    && !resumes
                    && session != 0
                    && server != null
                    && server.isRunning()
                    && server.getZKDatabase().getEphemerals(session).isEmpty()) {
                server.closeSession(session);
            }
        }
    }

    private static void requireWellFormed(ByteBuf frame) throws IOException {
        int type = type(frame);
        if (type == OpCode.createSession || type == OpCode.deleteContainer || type == OpCode.error) {
            throw new IOException("only a server may send a request of type " + type);
        }
        Supplier<Record> write = WRITES.get(type);
        if (write != null) {
            write.get().deserialize(BinaryInputArchive.getArchive(new ByteArrayInputStream(content(frame))), "");
        }
    }

    private static int type(ByteBuf frame) {
        return frame.getInt(HEADER_BYTES - Integer.BYTES);
    }

    private static byte[] content(ByteBuf frame) {
        return ByteBufUtil.getBytes(frame, HEADER_BYTES, frame.writerIndex() - HEADER_BYTES);
    }
}

package org.pgregent.dcs.zookeeper.embedded;

import java.io.BufferedOutputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.Map;
import java.util.stream.Stream;
import org.apache.jute.BinaryOutputArchive;
import org.apache.jute.Record;
import org.apache.zookeeper.ZooDefs.OpCode;
import org.apache.zookeeper.proto.AuthPacket;
import org.apache.zookeeper.proto.ConnectRequest;
import org.apache.zookeeper.server.quorum.auth.SaslQuorumAuthLearner;
import org.pgregent.dcs.spi.DcsException;

/** Speaks ZooKeeper's client protocol on a socket, and sends what no client library would. */
public final class RawClient implements AutoCloseable {

    private final Socket socket;

    /** The ID and the password of the session that the server has granted. The ID is 0 if it has refused. */
    final long session;

    final byte[] password;

    public RawClient(Socket socket) throws IOException {
        this(socket, 0, new byte[16]);
    }

    /** The early requests are sent without waiting for the session, as client libraries do. */
    RawClient(Socket socket, long resumed, byte[] resumedPassword, byte[]... early) throws IOException {
        this.socket = socket;
        socket.setSoTimeout(60_000);
        write(Stream.concat(
                        Stream.of(bytes(new ConnectRequest(0, 0, 600_000, resumed, resumedPassword, false))),
                        Stream.of(early))
                .toArray(byte[][]::new));
        ByteBuffer response = read().position(2 * Integer.BYTES);
        session = response.getLong();
        password = new byte[response.getInt()];
        response.get(password);
    }

    public static byte[] bytes(Record record) throws IOException {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        record.serialize(BinaryOutputArchive.getArchive(bytes), "");
        return bytes.toByteArray();
    }

    public RawClient authenticate(String secret) throws IOException, DcsException {
        write(authentication(secret));
        read();
        return this;
    }

    static byte[] authentication(String secret) throws IOException, DcsException {
        return request(
                OpCode.auth,
                bytes(new AuthPacket(0, "digest", settings(secret).clientAuth().get("digest"))));
    }

    /** Authenticates as another server on the leader's port, or on the election port after the greeting. */
    public static void authenticateAsServer(Socket socket, String secret) throws IOException, DcsException {
        System.setProperty("zookeeper.fips-mode", "false");
        QuorumJaasConfiguration.install(settings(secret).peerPassword().orElseThrow());
        new SaslQuorumAuthLearner(true, "zkquorum/localhost", QuorumJaasConfiguration.LEARNER)
                .authenticate(socket, "localhost");
    }

    private static EmbeddedSettings settings(String secret) throws DcsException {
        Map<String, Object> section =
                Map.of("id", 1, "data_dir", "/unused", "secret", secret, "servers", Map.of(1, "127.0.0.1:1:2:3"));
        return EmbeddedSettings.parse("zookeeper", Map.of("embedded", section)).orElseThrow();
    }

    public void send(int type, byte[] content) throws IOException {
        write(request(type, content));
    }

    private static byte[] request(int type, byte[] content) {
        return ByteBuffer.allocate(8 + content.length)
                .putInt(1)
                .putInt(type)
                .put(content)
                .array();
    }

    /** Returns the error code of the response. */
    public int call(int type, byte[] content) throws IOException {
        send(type, content);
        return read().getInt(Integer.BYTES + Long.BYTES);
    }

    private void write(byte[]... frames) throws IOException {
        DataOutputStream out = new DataOutputStream(new BufferedOutputStream(socket.getOutputStream()));
        for (byte[] frame : frames) {
            out.writeInt(frame.length);
            out.write(frame);
        }
        out.flush();
    }

    private ByteBuffer read() throws IOException {
        DataInputStream in = new DataInputStream(socket.getInputStream());
        return ByteBuffer.wrap(in.readNBytes(in.readInt()));
    }

    @Override
    public void close() throws IOException {
        socket.close();
    }
}

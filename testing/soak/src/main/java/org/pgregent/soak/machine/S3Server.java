package org.pgregent.soak.machine;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.UUID;

/** The server of the backup repository. It runs on the host, so no fault of a machine affects it. */
public final class S3Server {
    static final String HOST = "s3.test";
    static final String CERTIFICATE = "/etc/s3.crt";

    /** The options with which a command reaches this server. */
    public static final String OPTIONS = "--endpoint " + HOST + ":9000 --ca-file " + CERTIFICATE;

    public static final String KEY_ID = "soak";

    private final String key = UUID.randomUUID().toString();
    private final Path directory;
    private final Command rclone;

    S3Server(Path program, Path directory, String address) throws IOException, InterruptedException {
        this.directory = Files.createDirectory(directory);
        Files.writeString(directory.resolve("credentials"), '"' + KEY_ID + "," + key + '"');
        this.rclone = Command.onHost("""
                mkdir -p "$1/buckets/backups"; cd "$1"
                openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=$2 -keyout key -out certificate
                chmod 644 certificate
                export RCLONE_AUTH_KEY=$(cat credentials)
                exec "$3" serve s3 buckets --addr $4:9000 --cert certificate --key key
                """, directory, HOST, program, address);
        rclone.printed("(Starting s3)");
    }

    public String key() {
        return key;
    }

    Path certificate() {
        return directory.resolve("certificate");
    }

    /** Suspends the server. Clients can still connect, but get no response. */
    public void freeze() throws IOException, InterruptedException {
        Command.onHost("kill -STOP $1", rclone.pid()).succeeds();
    }

    public void thaw() throws IOException, InterruptedException {
        Command.onHost("kill -CONT $1", rclone.pid()).succeeds();
    }

    void stop() {
        ProcessHandle.of(rclone.pid()).ifPresent(ProcessHandle::destroyForcibly);
    }
}

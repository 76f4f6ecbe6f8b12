package org.pgregent.dcs.testkit;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** A certificate authority (CA) for tests, created with {@code openssl}. All files are in PEM format. */
public final class TestCertificates {

    /** The files of an issued certificate. The private key is readable only by its owner. */
    public record Issued(Path certificate, Path key) {}

    private final Path directory;
    private int serial;

    private TestCertificates(Path directory) {
        this.directory = directory;
    }

    public static TestCertificates in(Path directory) throws IOException {
        Files.createDirectories(directory);
        // The agent may run as a different OS user than the test and must be able to read the certificates.
        Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxr-xr-x"));
        TestCertificates made = new TestCertificates(directory);
        made.openssl(
                "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=test-authority"
                        + " -addext basicConstraints=critical,CA:TRUE -keyout ca.key -out ca.crt");
        makeWorldReadable(made.ca());
        return made;
    }

    public Path ca() {
        return directory.resolve("ca.crt");
    }

    /**
     * Issues a certificate that is valid for both server and client authentication.
     *
     * @param name the common name, also used as the prefix of the file names
     * @param subjectAltNames the alternative names in OpenSSL syntax, such as {@code IP:127.0.0.1} or
     *     {@code DNS:localhost}
     */
    public Issued issue(String name, String... subjectAltNames) throws IOException {
        return issue(2, name, subjectAltNames);
    }

    /** Like {@link #issue(String, String...)}, but valid for {@code days} days. Pass -1 for an expired certificate. */
    public Issued issue(int days, String name, String... subjectAltNames) throws IOException {
        String file = name + "-" + ++serial;
        Files.writeString(
                directory.resolve(file + ".ext"),
                "basicConstraints=CA:FALSE\nextendedKeyUsage=serverAuth,clientAuth\n"
                        + (subjectAltNames.length == 0 ? "" : "subjectAltName=" + String.join(",", subjectAltNames))
                        + "\n");
        openssl("req -newkey rsa:2048 -nodes -subj /CN=" + name + " -keyout " + file + ".key -out " + file + ".csr");
        openssl("x509 -req -in " + file + ".csr -CA ca.crt -CAkey ca.key -days " + days + " -set_serial "
                + (1000 + serial) + " -extfile " + file + ".ext -out " + file + ".crt");
        makeWorldReadable(directory.resolve(file + ".crt"));
        return new Issued(directory.resolve(file + ".crt"), directory.resolve(file + ".key"));
    }

    private static void makeWorldReadable(Path certificate) throws IOException {
        Files.setPosixFilePermissions(certificate, PosixFilePermissions.fromString("rw-r--r--"));
    }

    private void openssl(String arguments) throws IOException {
        List<String> command = new ArrayList<>(List.of("openssl"));
        command.addAll(List.of(arguments.split(" ")));
        Process process = new ProcessBuilder(command)
                .directory(directory.toFile())
                .redirectErrorStream(true)
                .redirectOutput(directory.resolve("openssl.log").toFile())
                .start();
        try {
            if (!process.waitFor(60, TimeUnit.SECONDS) || process.exitValue() != 0) {
                process.destroyForcibly();
                throw new IOException("openssl failed: " + Files.readString(directory.resolve("openssl.log")));
            }
        } catch (InterruptedException e) {
            process.destroyForcibly();
            Thread.currentThread().interrupt();
            throw new IOException("interrupted", e);
        }
    }
}

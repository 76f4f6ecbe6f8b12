package org.pgregent.operations.provisioning;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.GeneralSecurityException;
import java.security.cert.X509Certificate;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import org.pgregent.host.Scratch;
import org.pgregent.host.tls.PemFile;

/**
 * Saves what is needed to repeat an interrupted rotation: the new CA, which clients may already trust, and whether the
 * rotation has paused the cluster. Only root can read the directory.
 */
public final class PendingRotation {

    private static final String RECIPIENTS = "recipients";
    private static final String PAUSED = "paused";
    private static final String STOPPING = "stopping";

    private final Path configDir;
    private final Path directory;

    public PendingRotation(Path configDir) {
        this.configDir = configDir;
        this.directory = configDir.resolve("rotation");
    }

    public Path bundleFile() {
        return configDir.resolve("ca-bundle.crt");
    }

    /**
     * Returns the new CA, and writes a bundle with the old and new CA certificates. The CA of an earlier attempt is
     * reused, unless its private key was sent to a machine that is not in {@code machines}.
     */
    public Authority authority(String scope, List<String> machines) throws IOException, GeneralSecurityException {
        Set<X509Certificate> bundle = new LinkedHashSet<>(
                PemFile.read(configDir.resolve(NodeFiles.CA_CERTIFICATE)).certificates());
        if (Files.exists(directory.resolve(RECIPIENTS)) && Files.exists(bundleFile())) {
            // Some machines may still have a certificate from the former CA, and others one from the pending CA.
            bundle.addAll(PemFile.read(bundleFile()).certificates());
        }
        Files.createDirectories(
                directory, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
        if (!Files.exists(directory.resolve(RECIPIENTS))
                || !machines.containsAll(Files.readAllLines(directory.resolve(RECIPIENTS)))) {
            Authority created = Authority.create(scope);
            Files.deleteIfExists(directory.resolve(RECIPIENTS));
            NodeFiles.replace(directory.resolve(NodeFiles.CA_KEY), Authority.pem(created.key()));
            NodeFiles.replace(directory.resolve(NodeFiles.CA_CERTIFICATE), Authority.pem(created.certificate()));
            noteRecipients(List.of());
        }
        Authority ca = Authority.read(directory);
        bundle.add(ca.certificate());
        StringBuilder text = new StringBuilder();
        for (X509Certificate certificate : bundle) {
            text.append(Authority.pem(certificate));
        }
        NodeFiles.replace(bundleFile(), text.toString());
        return ca;
    }

    /** Must be called before the CA's key is sent to these machines. */
    public void noteRecipients(List<String> machines) throws IOException {
        NodeFiles.replace(directory.resolve(RECIPIENTS), String.join("\n", machines));
    }

    /** Must be called before the cluster is paused. */
    public void notePause() throws IOException {
        NodeFiles.replace(directory.resolve(PAUSED), "");
    }

    /** Must be called before the agents are stopped. */
    public void noteStop() throws IOException {
        NodeFiles.replace(directory.resolve(STOPPING), "");
    }

    public boolean hasStoppedAgents() {
        return Files.exists(directory.resolve(STOPPING));
    }

    /** Returns the machines that an interrupted rotation has included. */
    public List<String> recipients() throws IOException {
        Path file = directory.resolve(RECIPIENTS);
        return Files.exists(file) ? Files.readAllLines(file) : List.of();
    }

    public boolean hasPaused() {
        return Files.exists(directory.resolve(PAUSED));
    }

    public void delete() throws IOException {
        Scratch.delete(directory);
        Files.deleteIfExists(bundleFile());
    }
}

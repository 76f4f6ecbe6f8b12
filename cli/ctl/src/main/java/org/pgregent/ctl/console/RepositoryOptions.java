package org.pgregent.ctl.console;

import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import org.pgregent.admin.model.RepositoryAccess;
import org.pgregent.admin.model.Secret;
import org.pgregent.ctl.client.CtlException;
import picocli.CommandLine.Option;

/**
 * The options that describe a backup repository. Secrets come from the environment or a prompt, because others can see
 * a command line.
 */
public final class RepositoryOptions {

    @Option(
            names = "--endpoint",
            paramLabel = "HOST[:PORT]",
            description = "The S3 server, if it is not Amazon's. It must use TLS.")
    private Optional<String> endpoint = Optional.empty();

    @Option(names = "--region", description = "The bucket's region. Default: ${DEFAULT-VALUE}.")
    private String region = "us-east-1";

    @Option(
            names = "--ca-file",
            paramLabel = "FILE",
            description = "The CA of the S3 server, if it is a private one. Every node needs this file.")
    private Optional<Path> caFile = Optional.empty();

    @Option(
            names = "--encrypt",
            description =
                    "The repository is encrypted with a passphrase, which is read from BACKUP_PASSPHRASE or asked for.")
    private boolean encrypt;

    public boolean hasSecrets(String location) {
        return encrypt || location.startsWith("s3:");
    }

    /** Returns the repository's location and credentials. Prompts for each secret that is not in the environment. */
    public RepositoryAccess access(String location, boolean isNew, Terminal terminal, Map<String, String> environment)
            throws CtlException {
        Optional<RepositoryAccess.S3> s3 = Optional.empty();
        if (location.startsWith("s3://")) {
            s3 = Optional.of(new RepositoryAccess.S3(
                    region,
                    endpoint,
                    caFile.map(file -> file.toAbsolutePath().toString()),
                    secret("AWS_ACCESS_KEY_ID", terminal, environment),
                    secret("AWS_SECRET_ACCESS_KEY", terminal, environment)));
        } else if (!location.startsWith("/")) {
            throw new CtlException(
                    (isNew ? "--repo" : "--from-backup") + " is missing or invalid: use s3://BUCKET/PATH,"
                            + " or the absolute path of a directory that is mounted on every node");
        }
        return new RepositoryAccess(
                location, s3, encrypt ? Optional.of(passphrase(isNew, terminal, environment)) : Optional.empty());
    }

    private static Secret passphrase(boolean isNew, Terminal terminal, Map<String, String> environment)
            throws CtlException {
        if (isNew) {
            terminal.println("Store the passphrase outside this cluster. Without it, nobody can restore the backups.");
        }
        Secret passphrase = secret("BACKUP_PASSPHRASE", terminal, environment);
        boolean mayBeMistyped = isNew && !environment.containsKey("BACKUP_PASSPHRASE");
        if (mayBeMistyped
                && !passphrase.value().equals(terminal.password("Enter it again, from where you have stored it"))) {
            throw new CtlException("the passphrases differ. Nothing was changed");
        }
        return passphrase;
    }

    private static Secret secret(String variable, Terminal terminal, Map<String, String> environment)
            throws CtlException {
        String given = environment.get(variable);
        return new Secret(given != null ? given : terminal.password(variable));
    }
}

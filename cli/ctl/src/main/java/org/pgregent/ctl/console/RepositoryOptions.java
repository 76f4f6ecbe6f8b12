package org.pgregent.ctl.console;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.pgregent.ctl.client.CtlException;
import picocli.CommandLine.Option;

/** The options that describe a backup repository. Secrets come from the environment or a prompt, because others can see a command line. */
public final class RepositoryOptions {

    private static final Pattern S3 = Pattern.compile("s3://([\\w.-]+)(/.*)?");
    private static final Pattern ENDPOINT = Pattern.compile("(?:https://)?([\\w.-]+)(?::(\\d{1,5}))?/?");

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

    /** Returns the lines for pgBackRest's configuration. */
    public List<String> lines(String location, boolean isNew, Terminal terminal, Map<String, String> environment)
            throws CtlException {
        List<String> lines = new ArrayList<>();
        Matcher s3 = S3.matcher(location.replaceFirst("/+$", ""));
        if (s3.matches()) {
            Matcher server = ENDPOINT.matcher(endpoint.orElse("s3." + region + ".amazonaws.com"));
            if (!server.matches()) {
                throw new CtlException("--endpoint " + endpoint.orElse(region)
                        + " is invalid: use HOST or HOST:PORT of a server with TLS");
            }
            lines.addAll(List.of(
                    "type=s3",
                    "s3-bucket=" + s3.group(1),
                    "path=" + Objects.toString(s3.group(2), "/"),
                    "s3-region=" + region,
                    "s3-endpoint=" + server.group(1),
                    "storage-port=" + Objects.toString(server.group(2), "443"),
                    "s3-uri-style=" + (endpoint.isPresent() ? "path" : "host"),
                    "s3-key=" + secret("AWS_ACCESS_KEY_ID", terminal, environment),
                    "s3-key-secret=" + secret("AWS_SECRET_ACCESS_KEY", terminal, environment)));
            caFile.ifPresent(file -> lines.add("storage-ca-file=" + file.toAbsolutePath()));
        } else if (location.startsWith("/")) {
            lines.add("path=" + Path.of(location).normalize());
        } else {
            throw new CtlException(
                    (isNew ? "--repo" : "--from-backup")
                            + " is missing or invalid: use s3://BUCKET/PATH, or the absolute path of a directory that all nodes share");
        }
        if (encrypt) {
            if (isNew) {
                terminal.println(
                        "Store the passphrase outside this cluster. Without it, nobody can restore the backups.");
            }
            String passphrase = secret("BACKUP_PASSPHRASE", terminal, environment);
            if (isNew
                    && !environment.containsKey("BACKUP_PASSPHRASE")
                    && !passphrase.equals(terminal.password("Enter it again, from where you have stored it"))) {
                throw new CtlException("the passphrases differ. Nothing was changed");
            }
            lines.addAll(List.of("cipher-type=aes-256-cbc", "cipher-pass=" + passphrase));
        }
        return lines.stream().map("repo1-"::concat).toList();
    }

    private static String secret(String variable, Terminal terminal, Map<String, String> environment)
            throws CtlException {
        String given = environment.get(variable);
        return given != null ? given : terminal.password(variable);
    }
}

package org.pgregent.operations.backup;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.pgregent.admin.model.Problem.Reason;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.model.RepositoryAccess;

/** Translates the description of a repository into the lines of pgBackRest's configuration. It does no I/O. */
public final class RepositoryLines {
    private static final Pattern S3 = Pattern.compile("s3://([\\w.-]+)(/.*)?");
    private static final Pattern ENDPOINT = Pattern.compile("(?:https://)?([\\w.-]+)(?::(\\d{1,5}))?/?");

    private RepositoryLines() {}

    public static List<String> of(RepositoryAccess access) throws RefusedException {
        List<String> lines = new ArrayList<>();
        Matcher bucket = S3.matcher(access.location().replaceFirst("/+$", ""));
        if (bucket.matches()) {
            lines.addAll(ofBucket(
                    bucket,
                    access.s3()
                            .orElseThrow(() -> new RefusedException(
                                    Reason.INVALID, "a repository in S3 needs a region and keys"))));
        } else if (access.location().matches("/\\P{Cntrl}*")) {
            lines.add("path=" + Path.of(access.location()).normalize());
        } else {
            throw new RefusedException(
                    Reason.INVALID,
                    "the repository's location is invalid: use s3://BUCKET/PATH, or the absolute path of a directory"
                            + " that is mounted on every node");
        }
        access.passphrase()
                .ifPresent(secret -> lines.addAll(List.of("cipher-type=aes-256-cbc", "cipher-pass=" + secret.value())));
        return lines.stream().map("repo1-"::concat).toList();
    }

    private static List<String> ofBucket(Matcher bucket, RepositoryAccess.S3 s3) throws RefusedException {
        String endpoint = s3.endpoint().orElse("s3." + s3.region() + ".amazonaws.com");
        Matcher server = ENDPOINT.matcher(endpoint);
        if (!server.matches()) {
            throw new RefusedException(
                    Reason.INVALID,
                    "the endpoint " + endpoint + " is invalid: use HOST or HOST:PORT of a server with TLS");
        }
        List<String> lines = new ArrayList<>(List.of(
                "type=s3",
                "s3-bucket=" + bucket.group(1),
                "path=" + Objects.toString(bucket.group(2), "/"),
                "s3-region=" + s3.region(),
                "s3-endpoint=" + server.group(1),
                "storage-port=" + Objects.toString(server.group(2), "443"),
                "s3-uri-style=" + (s3.endpoint().isPresent() ? "path" : "host"),
                "s3-key=" + s3.keyId().value(),
                "s3-key-secret=" + s3.secretKey().value()));
        s3.caFile().ifPresent(file -> lines.add("storage-ca-file=" + file));
        return lines;
    }
}

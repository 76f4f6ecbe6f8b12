package org.pgregent.admin.model;

import java.util.Optional;

/**
 * The location and the credentials of a repository, which stores backups and archived WAL.
 *
 * @param location s3://BUCKET/PATH, or the absolute path of a directory that is mounted on every node
 * @param s3 required for a location in S3
 * @param passphrase the passphrase that encrypts the repository. Store it outside the cluster
 */
public record RepositoryAccess(String location, Optional<S3> s3, Optional<Secret> passphrase) {
    /**
     * The server and the keys of a bucket.
     *
     * @param endpoint HOST or HOST:PORT of a server with TLS; by default Amazon's
     * @param caFile the path of a private CA's certificate, which every node must have
     */
    public record S3(
            String region, Optional<String> endpoint, Optional<String> caFile, Secret keyId, Secret secretKey) {}

    public static RepositoryAccess directory(String path) {
        return new RepositoryAccess(path, Optional.empty(), Optional.empty());
    }

    public boolean hasSecrets() {
        return s3.isPresent() || passphrase.isPresent();
    }
}

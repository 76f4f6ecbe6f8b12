package org.pgregent.pg.config;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.pgregent.core.model.HostAndPort;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.AtomicFiles;
import org.pgregent.host.StateEntry;
import org.pgregent.pg.config.PgConfig.Credentials;
import org.pgregent.pg.process.Commands;
import org.pgregent.pg.process.DataDirectory;
import org.pgregent.pg.process.PgVersions;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes the password files that libpq reads in client programs and the WAL receiver, so that no password appears on a
 * command line. Also holds the current credentials, which may be rotated while the agent runs.
 */
public final class PgPass {

    private static final Logger LOG = LoggerFactory.getLogger(PgPass.class);
    private static final String SERVICE = "pgregent";

    private final Path file;
    private final Path services;
    private volatile PgConfig.Authentication users;
    private volatile boolean othersNeedClearText = true;

    public PgPass(PgConfig.Directories directories, PgConfig.Authentication users) {
        this.file = directories.pgpass();
        this.services = StateEntry.SERVICES.in(directories.stateDir());
        this.users = users;
    }

    Path file() {
        return file;
    }

    public PgConfig.Authentication users() {
        return users;
    }

    /** Returns the credentials for other nodes. They refuse cleartext authentication unless a node may need it. */
    public PgConfig.Authentication remoteUsers() {
        return othersNeedClearText ? users : CleartextAuth.refuseCleartext(users);
    }

    void othersNeedClearText(boolean need) {
        othersNeedClearText = need;
    }

    boolean reconfigure(PgConfig.Authentication changed) {
        boolean differs = !users.equals(changed);
        users = changed;
        return differs;
    }

    /**
     * Returns the environment for a client program of the given major version. {@code sslpassword} goes into a
     * connection service file, because libpq reads it from neither the password file nor a variable.
     */
    public Map<String, String> environment(Credentials user, int major) throws PostgresException {
        Map<String, String> environment = new HashMap<>(forScripts());
        environment.putAll(Commands.C_LOCALE);
        Optional<String> keyPassword = Optional.ofNullable(user.options().get(ConnInfo.KEY_PASSWORD));
        if (keyPassword.isPresent() && PgVersions.SSLPASSWORD.isIn(major)) {
            write(services, "[" + SERVICE + "]\n" + ConnInfo.KEY_PASSWORD + "=" + keyPassword.get() + "\n");
            environment.put("PGSERVICEFILE", services.toString());
            environment.put("PGSERVICE", SERVICE);
        }
        return environment;
    }

    /** Returns the environment for user scripts. Unlike {@link #environment}, it does not force English messages. */
    public Map<String, String> forScripts() {
        Map<String, String> environment = new HashMap<>(Map.of("PGPASSFILE", file.toString()));
        // Export the Kerberos service name, because a script may build its own connection string that lacks it.
        Optional.ofNullable(users.replication().options().get("krbsrvname"))
                .ifPresent(service -> environment.put("PGKRBSRVNAME", service));
        return environment;
    }

    public void write(Upstream upstream) throws PostgresException {
        write(file, content(upstream));
    }

    /** Writes the file again if it is gone, for example because it is in /tmp and a cleaner has deleted it. */
    public void restore(Upstream upstream) {
        try {
            if (Files.notExists(file)) {
                write(upstream);
                LOG.warn("The password file {} was missing and has been written again", file);
            }
        } catch (PostgresException e) {
            LOG.warn("The standby cannot authenticate to its upstream: {}", e.getMessage());
        }
    }

    private static void write(Path file, String content) throws PostgresException {
        try {
            Files.createDirectories(file.toAbsolutePath().getParent());
            if (Files.isRegularFile(file)
                    && !Files.isWritable(file.toAbsolutePath().getParent())) {
                // An administrator has provided the file, for example in /etc/patroni, where it cannot be replaced.
                Files.setPosixFilePermissions(file, AtomicFiles.PRIVATE_FILE);
                Files.writeString(file, content);
            } else {
                AtomicFiles.write(file, content, AtomicFiles.PRIVATE_FILE);
            }
        } catch (IOException e) {
            throw new PostgresException("cannot write the password file " + file + ": " + DataDirectory.reason(e), e);
        }
    }

    String content(Upstream upstream) {
        PgConfig.Authentication now = users;
        return Stream.of(now.replication(), now.rewind(), now.superuser())
                .filter(user -> user.password().isPresent())
                .flatMap(user -> upstream.addresses().stream().map(address -> line(address, user)))
                .distinct()
                .collect(Collectors.joining());
    }

    private static String line(HostAndPort address, Credentials user) {
        return escape(address.host()) + ":" + address.port() + ":*:" + escape(user.username()) + ":"
                + escape(user.password().orElseThrow()) + "\n";
    }

    private static String escape(String text) {
        return text.replace("\\", "\\\\").replace(":", "\\:");
    }
}

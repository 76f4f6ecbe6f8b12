package org.pgregent.pg.config;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.AtomicFiles;
import org.pgregent.pg.process.DataDirectory;

/** Backs up the configuration files, either in memory or in the data directory, where base backups include them. */
public final class ConfigBackups {

    private static final String SUFFIX = ".backup";

    private final Path dataDir;
    private final Path configDir;
    private final List<String> names;

    public ConfigBackups(PgConfig.Directories directories) {
        this.dataDir = directories.dataDir();
        this.configDir = directories.configDir();
        this.names = List.of(
                directories.confName() + ".conf",
                directories.confName() + ".base.conf",
                "pg_hba.conf",
                "pg_ident.conf");
    }

    Set<PosixFilePermission> mode() throws IOException {
        return configDir.startsWith(dataDir) ? AtomicFiles.modeIn(dataDir) : AtomicFiles.PRIVATE_FILE;
    }

    /** Copies the configuration files to *.backup in the data directory. Called after each successful start. */
    public void backUp() throws PostgresException {
        backUp(names);
    }

    private void backUp(List<String> wanted) throws PostgresException {
        try {
            for (String name : wanted) {
                Path live = configDir.resolve(name);
                if (Files.exists(live)) {
                    AtomicFiles.write(
                            dataDir.resolve(name + SUFFIX), Files.readAllBytes(live), AtomicFiles.modeIn(dataDir));
                }
            }
        } catch (IOException e) {
            throw new PostgresException("cannot back up the configuration files: " + DataDirectory.reason(e), e);
        }
    }

    /** Returns the file's backup, made at the last successful start, or an empty array if there is none. */
    byte[] readBackup(String name) throws IOException {
        Path file = dataDir.resolve(name + SUFFIX);
        return Files.exists(file) ? Files.readAllBytes(file) : new byte[0];
    }

    public void backUpAuthFiles() throws PostgresException {
        backUp(List.of("pg_hba.conf", "pg_ident.conf"));
    }

    public void restoreMissing() throws PostgresException {
        try {
            Files.createDirectories(configDir);
            for (String name : names) {
                Path kept = dataDir.resolve(name + SUFFIX);
                Path live = configDir.resolve(name);
                if (Files.exists(kept) && !Files.exists(live)) {
                    AtomicFiles.write(live, Files.readAllBytes(kept), mode());
                }
            }
        } catch (IOException e) {
            throw new PostgresException(
                    "cannot restore the configuration files to " + configDir + ": " + DataDirectory.reason(e), e);
        }
    }

    void copyMissingAuthFiles() throws IOException {
        for (String name : List.of("pg_hba.conf", "pg_ident.conf")) {
            Path made = dataDir.resolve(name);
            Path live = configDir.resolve(name);
            if (Files.exists(made) && !Files.exists(live)) {
                AtomicFiles.write(live, Files.readAllBytes(made), mode());
            }
        }
    }

    /** Reads the files and their backups into memory, before pg_rewind overwrites them with another node's. */
    public Map<Path, byte[]> contents() throws PostgresException {
        Map<Path, byte[]> contents = new LinkedHashMap<>();
        try {
            for (String name : names) {
                for (Path file : List.of(configDir.resolve(name), dataDir.resolve(name + SUFFIX))) {
                    if (Files.exists(file)) {
                        contents.put(file, Files.readAllBytes(file));
                    }
                }
            }
            return contents;
        } catch (IOException e) {
            throw new PostgresException("cannot read configuration files: " + DataDirectory.reason(e), e);
        }
    }

    public void restore(Map<Path, byte[]> contents) throws PostgresException {
        try {
            for (Map.Entry<Path, byte[]> file : contents.entrySet()) {
                AtomicFiles.write(file.getKey(), file.getValue(), mode());
            }
        } catch (IOException e) {
            throw new PostgresException("cannot restore configuration files: " + DataDirectory.reason(e), e);
        }
    }
}

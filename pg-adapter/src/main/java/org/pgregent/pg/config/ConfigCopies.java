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
import org.pgregent.pg.process.AtomicFiles;
import org.pgregent.pg.process.DataFolder;

/** Copies of the configuration files: beside the data, so that a clone of it carries them along, and in memory. */
public final class ConfigCopies {

    private static final String SUFFIX = ".backup";

    private final Path dataDir;
    private final Path configDir;
    private final List<String> names;

    public ConfigCopies(PgConfig.Folders folders) {
        this.dataDir = folders.dataDir();
        this.configDir = folders.configDir();
        this.names = List.of(
                folders.confName() + ".conf", folders.confName() + ".base.conf", "pg_hba.conf", "pg_ident.conf");
    }

    Set<PosixFilePermission> mode() throws IOException {
        return configDir.startsWith(dataDir) ? AtomicFiles.modeIn(dataDir) : AtomicFiles.PRIVATE_FILE;
    }

    /** After each start that went well. */
    public void keep() throws PostgresException {
        keep(names);
    }

    private void keep(List<String> wanted) throws PostgresException {
        try {
            for (String name : wanted) {
                Path live = configDir.resolve(name);
                if (Files.exists(live)) {
                    AtomicFiles.write(
                            dataDir.resolve(name + SUFFIX), Files.readAllBytes(live), AtomicFiles.modeIn(dataDir));
                }
            }
        } catch (IOException e) {
            throw new PostgresException("cannot keep copies of the configuration files: " + DataFolder.reason(e), e);
        }
    }

    /** What a server last started with; empty if none is known. */
    byte[] kept(String name) throws IOException {
        Path file = dataDir.resolve(name + SUFFIX);
        return Files.exists(file) ? Files.readAllBytes(file) : new byte[0];
    }

    /** The rules that a running server has taken since its start. */
    public void keepRules() throws PostgresException {
        keep(List.of("pg_hba.conf", "pg_ident.conf"));
    }

    /** After cloning: what did not come along comes from the copies. */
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
                    "cannot restore the configuration files to " + configDir + ": " + DataFolder.reason(e), e);
        }
    }

    /** What initdb or a clone left in the data folder, for a configuration folder that lacks it. */
    void bringOver() throws IOException {
        for (String name : List.of("pg_hba.conf", "pg_ident.conf")) {
            Path made = dataDir.resolve(name);
            Path live = configDir.resolve(name);
            if (Files.exists(made) && !Files.exists(live)) {
                AtomicFiles.write(live, Files.readAllBytes(made), mode());
            }
        }
    }

    /** The present content of the files and their copies, for when a program is about to overwrite them with another node's. */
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
            throw new PostgresException("cannot read configuration files: " + DataFolder.reason(e), e);
        }
    }

    public void restore(Map<Path, byte[]> contents) throws PostgresException {
        try {
            for (Map.Entry<Path, byte[]> file : contents.entrySet()) {
                AtomicFiles.write(file.getKey(), file.getValue(), mode());
            }
        } catch (IOException e) {
            throw new PostgresException("cannot restore configuration files: " + DataFolder.reason(e), e);
        }
    }
}

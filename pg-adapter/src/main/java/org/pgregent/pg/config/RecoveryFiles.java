package org.pgregent.pg.config;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.pgregent.host.AtomicFiles;

public final class RecoveryFiles {

    /** The recovery target parameters. PostgreSQL allows at most one to be set, and a standby must have none. */
    static final List<String> TARGETS = List.of(
            "recovery_target",
            "recovery_target_lsn",
            "recovery_target_name",
            "recovery_target_time",
            "recovery_target_xid");

    private static final Set<String> OTHERS = Set.of(
            "archive_cleanup_command",
            "primary_conninfo",
            "primary_slot_name",
            "promote_trigger_file",
            "recovery_end_command",
            "recovery_min_apply_delay",
            "recovery_target_action",
            "recovery_target_inclusive",
            "recovery_target_timeline",
            "restore_command");

    private RecoveryFiles() {}

    static boolean isRecoveryParameter(String name) {
        return OTHERS.contains(name) || TARGETS.contains(name);
    }

    /** Creates or removes standby.signal. Always removes recovery.signal, which lets a server promote itself. */
    public static boolean signal(Path dataDir, boolean standby) throws IOException {
        boolean changed = Files.deleteIfExists(dataDir.resolve("recovery.signal"));
        Path file = dataDir.resolve("standby.signal");
        if (standby) {
            changed |= !Files.exists(file) && AtomicFiles.write(file, "", AtomicFiles.modeIn(dataDir));
        } else {
            changed |= Files.deleteIfExists(file);
        }
        if (changed) {
            AtomicFiles.sync(dataDir);
        }
        return changed;
    }

    /** Removes matching parameters from postgresql.auto.conf, which overrides ours. Returns whether it changed. */
    static boolean strip(Path dataDir, Predicate<String> ours) throws IOException {
        Path file = dataDir.resolve("postgresql.auto.conf");
        if (!Files.exists(file)) {
            return false;
        }
        // ISO-8859-1 preserves all bytes, whatever the file's real encoding is.
        List<String> lines = Files.readAllLines(file, StandardCharsets.ISO_8859_1);
        List<String> kept =
                lines.stream().filter(line -> !ours.test(nameIn(line))).toList();
        if (kept.size() == lines.size()) {
            return false;
        }
        return AtomicFiles.write(
                file,
                kept.stream()
                        .map(line -> line + "\n")
                        .collect(Collectors.joining())
                        .getBytes(StandardCharsets.ISO_8859_1),
                AtomicFiles.modeIn(dataDir));
    }

    private static String nameIn(String line) {
        return line.trim().split("[\\s=]", 2)[0].toLowerCase(java.util.Locale.ROOT);
    }
}

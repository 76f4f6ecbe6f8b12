package org.pgregent.core.model;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** The user's options for a program, without leading dashes, and an error message for each refused option. */
public record ProgramOptions(List<String> accepted, List<String> refused) {

    /**
     * The options that require a value. An option set to null is normally passed as a bare flag. With these options,
     * the program would then fail, or take the next option as the value.
     */
    private static final Set<String> NEED_A_VALUE = Set.of(
            "checkpoint",
            "config-file",
            "label",
            "manifest-checksums",
            "max-rate",
            "slot",
            "status-interval",
            "sync-method",
            "tablespace-mapping",
            "waldir");

    private static final String COMPRESS = "compress";

    /** Many templates for Patroni name these reserved options with the values that the agent uses anyway. */
    private static final Set<String> IMPLIED_BASEBACKUP_OPTIONS =
            Set.of("wal-method=stream", "xlog-method=stream", "format=plain", "format=p");

    /** The options that users may not set, because the agent sets them or they would break the operation. */
    private static final Map<Program, Set<String>> RESERVED_OPTIONS = Map.of(
            Program.INITDB,
            Set.of("pgdata", "nosync", "pwfile", "sync-only", "version"),
            Program.BASEBACKUP,
            Set.of(
                    "pgdata",
                    "format",
                    "wal-method",
                    "xlog-method",
                    "gzip",
                    "version",
                    "dbname",
                    "host",
                    "port",
                    "username",
                    "password"),
            Program.REWIND,
            Set.of(
                    "target-pgdata",
                    "source-pgdata",
                    "source-server",
                    "write-recovery-conf",
                    "dry-run",
                    "restore-target-wal",
                    "config-file",
                    "no-ensure-shutdown",
                    "version",
                    "help"));

    public enum Program {
        INITDB("bootstrap.initdb"),
        BASEBACKUP("postgresql.basebackup"),
        REWIND("postgresql.rewind");

        private final String path;

        Program(String path) {
            this.path = path;
        }

        private String key() {
            return path.substring(path.indexOf('.') + 1);
        }
    }

    public ProgramOptions {
        accepted = List.copyOf(accepted);
        refused = List.copyOf(refused);
    }

    /** Parses the program's options in the section: a mapping, or a list of names and {@code name: value} items. */
    public static ProgramOptions of(Program program, Map<String, Object> section) {
        Reader reader = new Reader(program);
        Object given = section.get(program.key());
        if (given instanceof Map<?, ?> map) {
            map.forEach(reader::add);
        } else if (given instanceof List<?> list) {
            list.forEach(reader::addItem);
        } else if (given != null && !given.toString().isBlank()) {
            reader.refused.add(program.path + " is neither a list nor a mapping");
        }
        return new ProgramOptions(reader.accepted, reader.refused);
    }

    private static final class Reader {

        private final Program program;
        private final List<String> accepted = new ArrayList<>();
        private final List<String> refused = new ArrayList<>();

        Reader(Program program) {
            this.program = program;
        }

        private void addItem(Object item) {
            if (item instanceof Map<?, ?> map) {
                map.forEach(this::add);
            } else if (item == null || item instanceof List) {
                refuse(String.valueOf(item), "is not a valid option");
            } else {
                String text = Conversions.text(item);
                int equals = text.indexOf('=');
                add(text, equals < 0 ? text : text.substring(0, equals), equals < 0 ? "" : text.substring(equals + 1));
            }
        }

        private void add(Object name, Object value) {
            String bare = String.valueOf(name);
            if (value instanceof Map || value instanceof List) {
                refuse(bare, "has more than one value");
            } else {
                add(value == null ? bare : bare + "=" + Conversions.text(value), bare, Conversions.text(value));
            }
        }

        private void add(String option, String name, String value) {
            if (program == Program.BASEBACKUP && IMPLIED_BASEBACKUP_OPTIONS.contains(option)) {
                return;
            }
            if (RESERVED_OPTIONS.getOrDefault(program, Set.of()).contains(name)) {
                refuse(name, "is reserved for the agent or would interfere with it");
            } else if (program == Program.BASEBACKUP && name.equals(COMPRESS) && !value.startsWith("server-")) {
                refuse(name, "must name a server-side method, such as server-gzip");
            } else if (option.equals(name) && NEED_A_VALUE.contains(name)) {
                refuse(name, "needs a value");
            } else if (name.isBlank() || option.indexOf('\0') >= 0) {
                refuse(name, "is not a valid option");
            } else {
                accepted.add(option);
            }
        }

        private void refuse(String name, String why) {
            refused.add(program.path + " has '" + name.replaceAll("\\p{Cntrl}", " ") + "', which " + why);
        }
    }
}

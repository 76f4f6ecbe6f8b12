package org.pgregent.core.model;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** A method in {@code create_replica_methods}, with the configuration section that is named after it. */
public record ReplicaMethod(String name, Map<String, Object> section) {

    private static final String BASE_BACKUP = "basebackup";

    /** The keys that the agent interprets itself. With no_params, they are not passed to the method's command. */
    private static final List<String> AGENT_KEYS = List.of("no_params", "no_leader", "keep_data");

    /** Returns the methods in the order in which they are tried. The default is pg_basebackup alone. */
    public static List<ReplicaMethod> of(Map<String, Object> postgresql) {
        List<ReplicaMethod> methods = names(postgresql).stream()
                .map(name -> new ReplicaMethod(name, section(postgresql, name)))
                .toList();
        return methods.isEmpty() ? List.of(new ReplicaMethod(BASE_BACKUP, Map.of())) : methods;
    }

    public static List<String> names(Map<String, Object> postgresql) {
        Object given = Optional.ofNullable(postgresql.get("create_replica_methods"))
                .orElse(postgresql.get("create_replica_method"));
        List<?> list = given instanceof List<?> several
                ? several
                : Optional.ofNullable(given).stream().toList();
        return list.stream()
                .map(name -> String.valueOf(name).trim())
                .filter(name -> !name.isEmpty())
                .toList();
    }

    private static Map<String, Object> section(Map<String, Object> postgresql, String name) {
        Map<String, Object> section = new LinkedHashMap<>();
        if (postgresql.get(name) instanceof Map<?, ?> map) {
            map.forEach((key, entry) -> section.put(String.valueOf(key), entry));
        }
        return section;
    }

    public boolean isBaseBackup() {
        return name.equals(BASE_BACKUP);
    }

    public String command() {
        return Optional.ofNullable(section.get("command")).map(String::valueOf).orElse(name);
    }

    /** Whether the method works without a source member (no_leader), for example by restoring a backup. */
    public boolean needsNoSource() {
        return !isBaseBackup() && flag("no_leader");
    }

    /** Whether the method can reuse the existing content of the data directory (keep_data). */
    public boolean keepsData() {
        return flag("keep_data");
    }

    private boolean flag(String key) {
        return Optional.ofNullable(section.get(key)).flatMap(Conversions::bool).orElse(false);
    }

    /** Returns the command's arguments. {@code source} is the connection string to clone from, or "" if none. */
    public List<String> arguments(String scope, String dataDir, String source) {
        boolean bare = flag("no_params");
        List<String> arguments = new ArrayList<>();
        section.forEach((key, value) -> {
            if (!key.equals("command") && !(bare && AGENT_KEYS.contains(key))) {
                arguments.add(argument(key, value));
            }
        });
        if (!bare) {
            arguments.add(argument("scope", scope));
            arguments.add(argument("role", "replica"));
            arguments.add(argument("datadir", dataDir));
            arguments.add(argument("connstring", source));
        }
        return arguments;
    }

    /** Formats values like Python (True, False, None), because existing Patroni scripts expect those strings. */
    public static String argument(String key, Object value) {
        if (value == null) {
            return "--" + key + "=None";
        }
        return "--" + key + "=" + (value instanceof Boolean flag ? (flag ? "True" : "False") : String.valueOf(value));
    }
}

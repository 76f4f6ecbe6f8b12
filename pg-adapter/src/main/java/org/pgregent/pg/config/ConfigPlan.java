package org.pgregent.pg.config;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.pgregent.core.model.FlagKey;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.pg.config.ConfigCheck.Complaint;
import org.pgregent.pg.config.PgConfig.Credentials;
import org.pgregent.pg.config.PgConfigFiles.RunAs;

/**
 * What a server is to be told by its files and its command line, of all that the cluster and this node say. Pure.
 *
 * @param parameters for postgresql.conf
 * @param commandLine those of them that no file may change
 * @param recovery for a standby
 * @param customConf included in place of the user's own file
 * @param hba lines of pg_hba.conf; empty to leave that file alone
 * @param ident lines of pg_ident.conf; empty to leave that file alone
 * @param warnings a sentence for each value that is not taken as written
 */
public record ConfigPlan(
        SortedMap<String, String> parameters,
        SortedMap<String, String> commandLine,
        Map<String, String> recovery,
        Optional<String> customConf,
        List<String> hba,
        List<String> ident,
        List<String> warnings) {

    /** Anything else would be a syntax error, which keeps a server from starting. */
    private static final Pattern NAME = Pattern.compile("[a-z_][a-z0-9_$]*(\\.[a-z_][a-z0-9_$]*)*");

    /** These directives can be given as parameters. */
    private static final List<String> INCLUDES = List.of("include", "include_dir", "include_if_exists");

    private static final List<String> ROLES = List.of("_primary", "_replica");

    /**
     * A standby votes only after it has replayed all its WAL. It shows that by a receive position, as soon as it has tried to stream.
     * Without primary_conninfo it never tries, and a restore_command that is slow to fail looks like replay for ever.
     */
    private static final String NO_UPSTREAM = "host=/no-leader-to-follow";

    static ConfigPlan of(PostgresSettings settings, PgConfig config, RunAs role, int major) {
        List<String> warnings = new ArrayList<>();
        SortedMap<String, String> commandLine = Gucs.controlled(settings.parameters(), config, warnings::add);
        SortedMap<String, String> parameters = new TreeMap<>(settings.parameters());
        config.parameters().forEach((name, value) -> parameters.put(name.toLowerCase(Locale.ROOT), value));
        parameters.keySet().removeIf(Gucs::isProtected);
        texts(settings.dynamic().get("parameters" + suffix(role))).forEach((name, value) -> {
            if (Gucs.isProtected(name)) {
                warnings.add("Role-based config attempted to override protected parameter '" + name + "', ignoring");
            } else {
                parameters.put(name, value);
            }
        });
        if (settings.synchronous().isPresent() && role.upstream().isPresent()) {
            // After a restart of the primary, commits wait until this standby reconnects. By default it tries every 5
            // s.
            parameters.putIfAbsent("wal_retrieve_retry_interval", "500ms");
        }
        removeUnspeakable(parameters, warnings::add);
        parameters.putAll(commandLine);
        parameters.putAll(Gucs.walKeep(settings.parameters(), major, warnings::add));
        absolute(parameters, config, "hba_file", "pg_hba.conf");
        absolute(parameters, config, "ident_file", "pg_ident.conf");
        Map<String, String> recovery =
                role.standby() ? recovery(settings, config, role, major, warnings::add) : Map.of();
        if (role.standby() && role.upstream().isPresent()) {
            recovery.computeIfPresent(
                    "primary_conninfo", (name, plain) -> ConnInfo.withTimeouts(plain, parameters.keySet()));
        }
        return new ConfigPlan(
                parameters,
                commandLine,
                recovery,
                config.customConf()
                        .or(() -> Optional.ofNullable(settings.dynamic().get("custom_conf"))
                                .map(String::valueOf))
                        .filter(file -> !file.isBlank()),
                rules(settings, "pg_hba", config.pgHba(), settings.hba(), role, warnings::add),
                rules(
                        settings,
                        "pg_ident",
                        config.pgIdent(),
                        lines(settings.dynamic().get("pg_ident")),
                        role,
                        warnings::add),
                warnings);
    }

    private static String suffix(RunAs role) {
        return role.standby() ? "_replica" : "_primary";
    }

    /** Whether a change of role changes the files. */
    public static boolean dependsOnRole(PostgresSettings settings) {
        return settings.dynamic().keySet().stream()
                .anyMatch(key -> ROLES.stream().anyMatch(key::endsWith));
    }

    private static void absolute(Map<String, String> parameters, PgConfig config, String name, String fallback) {
        String file = Optional.ofNullable(parameters.get(name))
                .filter(given -> !given.isBlank())
                .orElse(fallback);
        parameters.put(name, config.folders().configDir().resolve(file).toString());
    }

    private static void removeUnspeakable(Map<String, String> parameters, Consumer<String> warn) {
        parameters.entrySet().removeIf(entry -> {
            boolean wrong =
                    !NAME.matcher(entry.getKey()).matches() || entry.getValue().indexOf('\0') >= 0;
            if (wrong) {
                warn.accept(removing(entry.getKey(), entry.getValue(), "no parameter can be like this"));
            }
            return wrong;
        });
    }

    /** A role's own rules take the place of all others. */
    private static List<String> rules(
            PostgresSettings settings,
            String key,
            List<String> nodes,
            List<String> clusters,
            RunAs role,
            Consumer<String> warn) {
        List<String> ofRole = lines(settings.dynamic().get(key + suffix(role)));
        if (!ofRole.isEmpty()) {
            return ofRole;
        }
        List<String> ofAll = nodes.isEmpty() ? clusters : nodes;
        boolean onlyOthers = ROLES.stream()
                .anyMatch(other -> !lines(settings.dynamic().get(key + other)).isEmpty());
        if (ofAll.isEmpty() && onlyOthers) {
            warn.accept("postgresql." + key + suffix(role) + " is not there, and no postgresql." + key + " either: "
                    + key + ".conf keeps the rules it has, which may be those of another role; add one of them");
        }
        return ofAll;
    }

    /**
     * Why the PostgreSQL of another node may need a password in clear; empty if it does not. Only {@code pg_hba} of the cluster's
     * configuration tells, and only if this node uses it too. This node's own rules do not: if a person replaces the method
     * "password" on n2 first and on n1 later, n2 still has to replicate from n1.
     */
    static Optional<String> clearTextElsewhere(PostgresSettings settings, PgConfig config) {
        // Rules by role may stand in this node's own file.
        boolean byRole = ROLES.stream()
                .anyMatch(role -> settings.dynamic().containsKey("pg_hba" + role)
                        || texts(settings.dynamic().get("parameters" + role)).containsKey("hba_file"));
        boolean otherFile = settings.parameters().containsKey("hba_file")
                || config.parameters().containsKey("hba_file");
        if (settings.hba().isEmpty() || !config.pgHba().isEmpty() || byRole || otherFile) {
            return Optional.of("this node does not know the rules of the others: they do not come from"
                    + " postgresql.pg_hba in the cluster's configuration alone");
        }
        return ClearText.neededBy(
                String.join("\n", settings.hba()), "postgresql.pg_hba in the cluster's configuration");
    }

    /** The block for a standby. Targets are blanked: one left by a restore would end the standby's life in the middle. */
    private static Map<String, String> recovery(
            PostgresSettings settings, PgConfig config, RunAs role, int major, Consumer<String> warn) {
        Map<String, String> lines = new LinkedHashMap<>();
        role.upstream().ifPresent(upstream -> {
            Credentials user = config.authentication().replication();
            lines.put(
                    "primary_conninfo",
                    ConnInfo.of(
                            upstream,
                            clearTextElsewhere(settings, config).isPresent() ? user : ClearText.refusedBy(user),
                            config.name().value(),
                            Optional.of(config.folders().pgpass().toString()),
                            major));
            if (FlagKey.USE_SLOTS.in(settings.dynamic())) {
                lines.put("primary_slot_name", config.name().slotName());
            }
        });
        // As a whole: this node's own section, or else the cluster's.
        SortedMap<String, String> own = texts(
                config.recoveryConf().isEmpty() ? settings.dynamic().get("recovery_conf") : config.recoveryConf());
        own.keySet()
                .removeIf(name -> name.startsWith("recovery_target")
                        || List.of("primary_conninfo", "primary_slot_name", "standby_mode")
                                .contains(name));
        removeUnspeakable(own, warn);
        lines.putAll(own);
        if (own.containsKey("restore_command") && settings.votes(config.name())) {
            lines.putIfAbsent("primary_conninfo", NO_UPSTREAM);
        }
        lines.put("recovery_target_timeline", "latest");
        RecoveryFiles.TARGETS.forEach(name -> lines.put(name, ""));
        return lines;
    }

    private static SortedMap<String, String> texts(Object section) {
        SortedMap<String, String> texts = new TreeMap<>();
        if (section instanceof Map<?, ?> map) {
            map.forEach((name, value) -> {
                if (value != null) {
                    texts.put(String.valueOf(name).toLowerCase(Locale.ROOT), String.valueOf(value));
                }
            });
        }
        return texts;
    }

    private static List<String> lines(Object section) {
        return section instanceof List<?> list
                ? list.stream()
                        .filter(line -> line != null)
                        .map(String::valueOf)
                        .toList()
                : List.of();
    }

    ConfigPlan withParameters(SortedMap<String, String> others, SortedMap<String, String> controlled) {
        return new ConfigPlan(others, controlled, recovery, customConf, hba, ident, warnings);
    }

    /** With this file in place of all the user's files. */
    ConfigPlan including(String file) {
        SortedMap<String, String> own = new TreeMap<>(parameters);
        own.keySet().removeAll(INCLUDES);
        return new ConfigPlan(own, commandLine, recovery, Optional.of(file), hba, ident, warnings);
    }

    /** PostgreSQL would ignore every reload, and would not start, if an included file or directory is missing. */
    ConfigPlan withoutMissingIncludes(Predicate<String> isReadable) {
        return mended(Stream.of("include", "include_dir")
                .filter(name -> parameters.containsKey(name) && !isReadable.test(parameters.get(name)))
                .map(name -> new Complaint(
                        name,
                        "it does not exist or cannot be read; correct that, and reload the agent",
                        Optional.empty()))
                .toList());
    }

    ConfigPlan withoutCustomConf(String why) {
        List<String> told = new ArrayList<>(warnings);
        told.add(why);
        return new ConfigPlan(parameters, commandLine, recovery, Optional.empty(), hba, ident, told);
    }

    /** Without what the server refuses. The same plan if there is nothing in it that could be mended. */
    ConfigPlan mended(List<Complaint> complaints) {
        SortedMap<String, String> kept = new TreeMap<>(parameters);
        SortedMap<String, String> controlled = new TreeMap<>(commandLine);
        Map<String, String> ofStandby = new LinkedHashMap<>(recovery);
        List<String> told = new ArrayList<>(warnings);
        for (Complaint complaint : complaints) {
            String name = complaint.name();
            Optional<String> fallback = Gucs.fallback(name);
            if (fallback.isPresent() && !fallback.get().equals(kept.get(name))) {
                told.add(Gucs.defaulting(name, String.valueOf(kept.get(name)), fallback.get()));
                kept.put(name, fallback.get());
                controlled.put(name, fallback.get());
            } else if (fallback.isEmpty() && !controlled.containsKey(name)) {
                mend(ofStandby.containsKey(name) ? ofStandby : kept, complaint, told);
            }
        }
        return new ConfigPlan(kept, controlled, ofStandby, customConf, hba, ident, told);
    }

    private static void mend(Map<String, String> values, Complaint complaint, List<String> told) {
        String name = complaint.name();
        String value = values.get(name);
        if (value == null) {
            return;
        }
        if (complaint.nearest().isPresent()) {
            ConfigCheck.Limit limit = complaint.nearest().get();
            told.add("Value=" + Confidential.shown(name, value) + " of parameter=" + name
                    + (limit.isLeast() ? " is too low, increasing to " : " is too high, decreasing to ")
                    + limit.value());
            values.put(name, limit.value());
        } else {
            told.add(removing(name, value, complaint.reason()));
            values.remove(name);
        }
    }

    private static String removing(String name, String value, String reason) {
        String shown = Confidential.shown(name, value);
        // The server's reason repeats the value.
        String why = shown.equals(value) ? " (" + reason + ")" : "";
        return "Removing unexpected parameter=" + name.replaceAll("\\p{Cntrl}", " ") + " value=" + shown
                + " from the config" + why;
    }
}

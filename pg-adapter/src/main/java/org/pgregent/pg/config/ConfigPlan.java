package org.pgregent.pg.config;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.pgregent.core.model.FlagKey;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.StandbyCluster;
import org.pgregent.core.model.Timeline;
import org.pgregent.pg.config.ConfigCheck.ParameterError;
import org.pgregent.pg.config.PgConfig.Credentials;
import org.pgregent.pg.config.PgConfigFiles.RunAs;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.process.RestoreTimeout;

/**
 * The server's configuration files and command line, as computed from the cluster and local settings. Does no I/O.
 *
 * @param commandLine the parameters that are also passed on the command line, so that no file can override them
 * @param hba lines of pg_hba.conf; empty to leave that file alone (likewise {@code ident})
 */
public record ConfigPlan(
        SortedMap<String, String> parameters,
        SortedMap<String, String> commandLine,
        Map<String, String> recovery,
        Optional<String> customConf,
        List<String> hba,
        List<String> ident,
        List<String> warnings) {

    /** Matches valid parameter names. Any other name is a syntax error that prevents the server from starting. */
    private static final Pattern NAME = Pattern.compile("[a-z_][a-z0-9_$]*(\\.[a-z_][a-z0-9_$]*)*");

    /** The include directives of postgresql.conf, which users may specify like parameters. */
    private static final List<String> INCLUDES = List.of("include", "include_dir", "include_if_exists");

    private static final List<String> ROLES = List.of("_primary", "_replica", "_standby_leader");

    /**
     * A dummy primary_conninfo for a standby without a leader. In quorum mode, a standby may vote in a leader election
     * only after replaying all its WAL, and the agent recognizes that by the standby's first attempt to stream. Without
     * primary_conninfo there is no such attempt, and a restore_command that fails slowly would look like endless
     * replay.
     */
    static final String NO_UPSTREAM = "host=/no-leader-to-follow";

    static ConfigPlan of(PostgresSettings settings, PgConfig config, RunAs role, int major) {
        List<String> warnings = new ArrayList<>();
        SortedMap<String, String> commandLine = Gucs.controlled(settings.parameters(), config, major, warnings::add);
        SortedMap<String, String> parameters = new TreeMap<>(settings.parameters());
        config.parameters().forEach((name, value) -> parameters.put(name.toLowerCase(Locale.ROOT), value));
        parameters.keySet().removeIf(Gucs::isProtected);
        texts(settings.dynamic().get("parameters" + suffix(settings, role))).forEach((name, value) -> {
            if (Gucs.isProtected(name)) {
                warnings.add("Role-based config attempted to override protected parameter '" + name + "', ignoring");
            } else {
                parameters.put(name, value);
            }
        });
        if (settings.synchronous().isPresent() && role.upstream().isPresent()) {
            // Make this standby reconnect sooner than the default 5 s: commits on a restarted primary wait for it.
            parameters.putIfAbsent("wal_retrieve_retry_interval", "500ms");
        }
        BackupSettings.of(settings.dynamic()).ifPresent(backup -> {
            // Standbys get no restore_command, because a repository that hangs would delay their promotion.
            parameters.put("archive_command", backup.command(config, "archive-push %p"));
            parameters.putIfAbsent("archive_timeout", "60s");
        });
        if (settings.replication().feedback()) {
            parameters.put("hot_standby_feedback", "on");
        }
        if (settings.replication().synchronizesSlots() && PgVersions.FAILOVER_SLOTS.isIn(major)) {
            parameters.put("sync_replication_slots", "on");
        }
        removeMalformed(parameters, warnings::add);
        parameters.putAll(commandLine);
        parameters.putAll(Gucs.walKeep(settings.parameters(), major, warnings::add));
        absolute(parameters, config, "hba_file", "pg_hba.conf");
        absolute(parameters, config, "ident_file", "pg_ident.conf");
        Map<String, String> recovery =
                role.standby() ? recovery(settings, config, role, major, warnings::add) : Map.of();
        if (role.standby() && RestoreTimeout.of(settings).isPresent()) {
            recovery.computeIfPresent("restore_command", (name, command) -> RestoreTimeout.wrap(command));
            parameters.computeIfPresent("restore_command", (name, command) -> RestoreTimeout.wrap(command));
        }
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

    private static String suffix(PostgresSettings settings, RunAs role) {
        return "_" + settings.role(role.standby()).patroniName();
    }

    /** Whether the settings have role-specific keys, so that a role change requires rewriting the files. */
    public static boolean dependsOnRole(PostgresSettings settings) {
        return settings.dynamic().keySet().stream()
                .anyMatch(key -> ROLES.stream().anyMatch(key::endsWith));
    }

    private static void absolute(Map<String, String> parameters, PgConfig config, String name, String fallback) {
        String file = Optional.ofNullable(parameters.get(name))
                .filter(given -> !given.isBlank())
                .orElse(fallback);
        parameters.put(name, config.directories().configDir().resolve(file).toString());
    }

    static void removeMalformed(Map<String, String> parameters, Consumer<String> warn) {
        parameters.entrySet().removeIf(entry -> {
            boolean wrong =
                    !NAME.matcher(entry.getKey()).matches() || entry.getValue().indexOf('\0') >= 0;
            if (wrong) {
                warn.accept(removing(entry.getKey(), entry.getValue(), "invalid name, or a zero byte in the value"));
            }
            return wrong;
        });
    }

    /** Selects the pg_hba or pg_ident lines: role-specific ones first, else the local ones, else the cluster's. */
    private static List<String> rules(
            PostgresSettings settings,
            String key,
            List<String> localRules,
            List<String> clusterRules,
            RunAs role,
            Consumer<String> warn) {
        List<String> ofRole = lines(settings.dynamic().get(key + suffix(settings, role)));
        if (!ofRole.isEmpty()) {
            return ofRole;
        }
        List<String> ofAll = localRules.isEmpty() ? clusterRules : localRules;
        boolean onlyOthers = ROLES.stream()
                .anyMatch(other -> !lines(settings.dynamic().get(key + other)).isEmpty());
        if (ofAll.isEmpty() && onlyOthers) {
            warn.accept("postgresql." + key + suffix(settings, role) + " is not set, and postgresql." + key
                    + " is not set either: " + key
                    + ".conf keeps its current rules, which may be those of another role; set one of the two");
        }
        return ofAll;
    }

    /**
     * Returns why another node's pg_hba.conf may require a cleartext password; empty if it certainly does not. Other
     * nodes' rules are known only if they all come from the dynamic configuration. Local rules can differ between
     * nodes: n1 may still use the method "password" after an operator has removed it on n2.
     */
    static Optional<String> clearTextElsewhere(PostgresSettings settings, PgConfig config) {
        // Role-specific rules may come from this node's local configuration, so they reveal nothing about other nodes.
        boolean byRole = ROLES.stream()
                .anyMatch(role -> settings.dynamic().containsKey("pg_hba" + role)
                        || texts(settings.dynamic().get("parameters" + role)).containsKey("hba_file"));
        boolean otherFile = settings.parameters().containsKey("hba_file")
                || config.parameters().containsKey("hba_file");
        if (settings.hba().isEmpty() || !config.pgHba().isEmpty() || byRole || otherFile) {
            return Optional.of("the pg_hba.conf of other nodes is unknown, as the rules do not come from"
                    + " postgresql.pg_hba in the cluster's configuration alone");
        }
        return CleartextAuth.neededBy(
                String.join("\n", settings.hba()), "postgresql.pg_hba in the cluster's configuration");
    }

    /** Returns a standby's recovery parameters. Clears recovery targets: one left by a restore would stop replay. */
    private static Map<String, String> recovery(
            PostgresSettings settings, PgConfig config, RunAs role, int major, Consumer<String> warn) {
        Map<String, String> lines = new LinkedHashMap<>();
        Optional<StandbyCluster> standbyCluster = settings.replication().standbyCluster();
        role.upstream().ifPresent(upstream -> {
            Optional<StandbyCluster> ofSource = standbyCluster.filter(section -> section.isSource(upstream));
            Credentials user = config.authentication().replication();
            lines.put(
                    "primary_conninfo",
                    ConnInfo.of(
                            upstream,
                            clearTextElsewhere(settings, config).isPresent()
                                    ? user
                                    : CleartextAuth.refuseCleartext(user),
                            config.name().value(),
                            Optional.of(config.directories().pgpass().toString()),
                            major));
            if (ofSource.isPresent()) {
                // Only a slot ties the standby leader to the source's primary. Otherwise any of the hosts will do.
                ofSource.get()
                        .slotName()
                        .ifPresentOrElse(
                                slot -> lines.put("primary_slot_name", slot),
                                () -> lines.computeIfPresent(
                                        "primary_conninfo",
                                        (name, all) -> all.replace(" target_session_attrs=read-write", "")));
            } else if (FlagKey.USE_SLOTS.in(settings.dynamic())) {
                lines.put("primary_slot_name", config.name().slotName());
            }
        });
        // A local recovery_conf section replaces the cluster's section entirely; they are not merged.
        SortedMap<String, String> own = texts(
                config.recoveryConf().isEmpty() ? settings.dynamic().get("recovery_conf") : config.recoveryConf());
        own.keySet()
                .removeIf(name -> name.startsWith("recovery_target")
                        || List.of("primary_conninfo", "primary_slot_name", "standby_mode")
                                .contains(name));
        standbyCluster.ifPresent(section ->
                own.putAll(section.recoveryParameters(settings.replication().standbyLeader())));
        removeMalformed(own, warn);
        lines.putAll(own);
        if (standbyCluster.isEmpty() && BackupSettings.forbidRestores(settings.dynamic())) {
            // The backup repository is not trusted. Disable even the operator's own restore_command, because the
            // repository is the only archive that it could read. This also keeps pg_rewind from running it.
            lines.put("restore_command", "");
        } else if (own.containsKey("restore_command") && settings.votes(config.name())) {
            lines.putIfAbsent("primary_conninfo", NO_UPSTREAM);
        }
        lines.put(
                "recovery_target_timeline",
                role.lastTimeline().map(Timeline::toString).orElse("latest"));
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

    /** Returns a copy that keeps the restore_command and primary_slot_name of the present configuration file. */
    ConfigPlan keepingWalSources(Map<String, String> inFile) {
        Map<String, String> lines = new LinkedHashMap<>(recovery);
        for (String name : List.of("restore_command", "primary_slot_name")) {
            lines.compute(name, (key, planned) -> inFile.get(key));
        }
        return new ConfigPlan(parameters, commandLine, lines, customConf, hba, ident, warnings);
    }

    /** Returns a copy in which postgresql.conf includes only the given file, and none of the user's files. */
    ConfigPlan including(String file) {
        SortedMap<String, String> own = new TreeMap<>(parameters);
        own.keySet().removeAll(INCLUDES);
        return new ConfigPlan(own, commandLine, recovery, Optional.of(file), hba, ident, warnings);
    }

    /** Drops includes of missing files or directories, with which PostgreSQL would ignore reloads and fail to start. */
    ConfigPlan withoutMissingIncludes(Predicate<String> isReadable) {
        SortedMap<String, String> kept = new TreeMap<>(parameters);
        List<String> messages = new ArrayList<>(warnings);
        Stream.of("include", "include_dir")
                .filter(name -> parameters.containsKey(name) && !isReadable.test(parameters.get(name)))
                .map(name -> new ParameterError(
                        name,
                        "it does not exist or cannot be read; correct that, and reload the agent",
                        Optional.empty()))
                .forEach(error -> correct(kept, error, messages));
        return new ConfigPlan(kept, commandLine, recovery, customConf, hba, ident, messages);
    }

    ConfigPlan withoutCustomConf(String why) {
        List<String> messages = new ArrayList<>(warnings);
        messages.add(why);
        return new ConfigPlan(parameters, commandLine, recovery, Optional.empty(), hba, ident, messages);
    }

    /** Returns a copy in which the parameters that PostgreSQL rejected are corrected or removed, where possible. */
    ConfigPlan corrected(List<ParameterError> errors, int major) {
        SortedMap<String, String> kept = new TreeMap<>(parameters);
        SortedMap<String, String> controlled = new TreeMap<>(commandLine);
        Map<String, String> ofStandby = new LinkedHashMap<>(recovery);
        List<String> messages = new ArrayList<>(warnings);
        for (ParameterError error : errors) {
            String name = error.name();
            Optional<String> fallback = Gucs.fallback(name, major);
            if (fallback.isPresent() && !fallback.get().equals(kept.get(name))) {
                messages.add(Gucs.defaulting(name, String.valueOf(kept.get(name)), fallback.get()));
                kept.put(name, fallback.get());
                controlled.put(name, fallback.get());
            } else if (fallback.isEmpty() && !controlled.containsKey(name)) {
                correct(ofStandby.containsKey(name) ? ofStandby : kept, error, messages);
            }
        }
        return new ConfigPlan(kept, controlled, ofStandby, customConf, hba, ident, messages);
    }

    private static void correct(Map<String, String> values, ParameterError error, List<String> messages) {
        String name = error.name();
        String value = values.get(name);
        if (value == null) {
            return;
        }
        if (error.nearest().isPresent()) {
            ConfigCheck.Limit limit = error.nearest().get();
            messages.add("Value=" + SecretMasking.mask(name, value) + " of parameter=" + name
                    + (limit.isLeast() ? " is too low, increasing to " : " is too high, decreasing to ")
                    + limit.value());
            values.put(name, limit.value());
        } else {
            messages.add(removing(name, value, error.reason()));
            values.remove(name);
        }
    }

    private static String removing(String name, String value, String reason) {
        String shown = SecretMasking.mask(name, value);
        // The server's message repeats the value, so omit it if the value is secret.
        String why = shown.equals(value) ? " (" + reason + ")" : "";
        return "Removing unexpected parameter=" + name.replaceAll("\\p{Cntrl}", " ") + " value=" + shown
                + " from the config" + why;
    }

    /** Whether the other plan has every line of this one, except for the given parameters. */
    boolean isPartOf(ConfigPlan other, Set<String> except) {
        return parameters.entrySet().stream()
                        .allMatch(line -> except.contains(line.getKey())
                                || line.getValue().equals(other.parameters.get(line.getKey())))
                && other.recovery.entrySet().containsAll(recovery.entrySet())
                && commandLine.equals(other.commandLine)
                && customConf.equals(other.customConf)
                && hba.equals(other.hba)
                && ident.equals(other.ident);
    }
}

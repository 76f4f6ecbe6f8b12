package org.pgregent.pg.config;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Predicate;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.AtomicFiles;
import org.pgregent.host.Deadline;
import org.pgregent.pg.config.ConfigCheck.ParameterError;
import org.pgregent.pg.process.DataDirectory;
import org.pgregent.pg.process.PgVersions;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes the server's configuration files. In ascending precedence, PostgreSQL applies the user's base file, the
 * generated file, postgresql.auto.conf and the command line.
 */
public final class PgConfigFiles {

    private static final Logger LOG = LoggerFactory.getLogger(PgConfigFiles.class);
    private static final int CHECKS = 8;
    private static final String LAST_VALID = "postgresql.last-valid.conf";
    static final String STANDBY_NAMES = "synchronous_standby_names";
    private static final String STANDBY_SLOTS = "synchronized_standby_slots";

    private volatile PgConfig config;
    private final PgPass passwords;
    private final ConfigCheck check;
    private final RunningServer server;
    private final ConfigBackups backups;
    private final Path dataDir;
    private final ConfFile conf;
    private final Path base;
    // The configuration last requested, and the same after validation. They are cached so that an unchanged
    // configuration is not validated again and its warnings are not repeated.
    private Optional<ConfigPlan> requestedPlan = Optional.empty();
    private volatile Optional<ConfigPlan> validatedPlan = Optional.empty();
    private volatile boolean reloadIgnored;
    private Optional<String> loggedCleartextReason = Optional.empty();

    /** Supplies the parameters that the server is running with, as the text of a configuration file. */
    public interface RunningServer {
        Optional<String> lastValidFile(Deadline deadline) throws InterruptedException;
    }

    public PgConfigFiles(PgConfig config, PgPass passwords, ConfigCheck check, RunningServer server) {
        this.config = config;
        this.passwords = passwords;
        this.check = check;
        this.server = server;
        this.backups = new ConfigBackups(config.directories());
        this.dataDir = config.dataDir();
        Path configDir = config.directories().configDir();
        this.conf = new ConfFile(configDir.resolve(config.directories().confName() + ".conf"));
        this.base = configDir.resolve(config.directories().confName() + ".base.conf");
    }

    /** Sets the configuration for later writes; file locations stay fixed. Returns whether credentials changed. */
    public boolean reconfigure(PgConfig changed) {
        config = changed;
        return passwords.reconfigure(changed.authentication());
    }

    public PgConfig config() {
        return config;
    }

    /** Returns a sentence for each setting that was dropped or corrected when the files were last written. */
    public List<String> warnings() {
        return validatedPlan.map(ConfigPlan::warnings).orElse(List.of());
    }

    public Path conf() {
        return conf.path();
    }

    public ConfigBackups backups() {
        return backups;
    }

    public record RunAs(boolean standby, Optional<Upstream> upstream, Optional<Timeline> lastTimeline) {
        public static final RunAs PRIMARY = new RunAs(false, Optional.empty(), Optional.empty());

        public static RunAs standbyOf(Optional<Upstream> upstream) {
            return new RunAs(true, upstream, Optional.empty());
        }
    }

    public RunAs role() {
        return isStandby() ? RunAs.standbyOf(upstream()) : RunAs.PRIMARY;
    }

    public boolean isStandby() {
        return Files.exists(dataDir.resolve("standby.signal")) || Files.exists(dataDir.resolve("recovery.signal"));
    }

    /** Creates standby.signal. A clone of another node must never start as a primary. */
    public void makeStandby() throws PostgresException {
        signal(true);
    }

    private boolean signal(boolean standby) throws PostgresException {
        try {
            return RecoveryFiles.signal(dataDir, standby);
        } catch (IOException e) {
            throw new PostgresException("cannot create or remove standby.signal: " + DataDirectory.reason(e), e);
        }
    }

    /** Writes all configuration files and the signal file for the role. Returns whether any file changed. */
    public boolean write(PostgresSettings settings, RunAs role, Deadline deadline)
            throws PostgresException, InterruptedException {
        boolean changed = prepare(settings, role, deadline);
        boolean signalled = signal(role.standby());
        return changed || signalled;
    }

    /** Writes a new synchronous_standby_names if all other lines have been validated before. Returns whether it did. */
    public boolean writeIfOnlyNamesDiffer(PostgresSettings settings, RunAs role) throws PostgresException {
        ConfigPlan plan = plan(settings, role);
        String former = value(STANDBY_NAMES).orElse("");
        String names = plan.parameters().get(STANDBY_NAMES);
        if (former.equals(names)
                || validatedPlan
                        .filter(valid -> plan.isPartOf(valid, Set.of(STANDBY_NAMES, STANDBY_SLOTS)))
                        .isEmpty()) {
            return false;
        }
        try {
            removeOverrides(settings);
            AtomicFiles.write(conf.path(), render(plan, role), backups.mode());
        } catch (IOException e) {
            throw new PostgresException("cannot write PostgreSQL's configuration: " + DataDirectory.reason(e), e);
        }
        LOG.info("Changed {} from '{}' to '{}'", STANDBY_NAMES, former, names);
        requestedPlan = Optional.of(plan);
        validatedPlan = requestedPlan;
        return true;
    }

    /** Like {@link #write}, but does not create or remove standby.signal. Used before pg_rewind, for example. */
    public boolean prepare(PostgresSettings settings, RunAs role, Deadline deadline)
            throws PostgresException, InterruptedException {
        try {
            beforeConnecting(settings);
            Files.createDirectories(base.getParent());
            keepBase();
            backups.copyMissingAuthFiles();
            if (role.upstream().isPresent()) {
                passwords.write(role.upstream().get());
            }
            ConfigPlan plan = plan(settings, role);
            boolean changed = writeConf(plan, role, deadline);
            changed |= writeRules("hba_file", "pg_hba.conf", plan.hba(), plan);
            changed |= writeRules("ident_file", "pg_ident.conf", plan.ident(), plan);
            changed |= removeOverrides(settings);
            warnAboutCleartext(settings);
            return changed;
        } catch (IOException e) {
            throw new PostgresException("cannot write PostgreSQL's configuration: " + DataDirectory.reason(e), e);
        }
    }

    /** The text of postgresql.conf, and the lines of pg_hba.conf if the agent writes that file. */
    public record Draft(String conf, List<String> hba) {}

    /** Returns the configuration that the agent would write to start a primary, without changing the server's files. */
    public Draft draft(PostgresSettings settings, Deadline deadline)
            throws IOException, PostgresException, InterruptedException {
        ConfigPlan plan = validate(plan(settings, RunAs.PRIMARY), RunAs.PRIMARY, deadline);
        boolean writesHba = writesRules("hba_file", base.resolveSibling("pg_hba.conf"), plan.hba(), plan);
        return new Draft(render(plan, RunAs.PRIMARY), writesHba ? plan.hba() : List.of());
    }

    /** Removes the parameters that the agent manages from postgresql.auto.conf, before a reload activates them. */
    private boolean removeOverrides(PostgresSettings settings) throws IOException {
        boolean changed = RecoveryFiles.strip(dataDir, RecoveryFiles::isRecoveryParameter);
        if (settings.synchronous().isPresent() && RecoveryFiles.strip(dataDir, STANDBY_NAMES::equals)) {
            LOG.warn("synchronous_standby_names was set by ALTER SYSTEM:"
                    + " removed, because synchronous_mode manages it; use the tags nosync and sync_priority");
            changed = true;
        }
        return changed;
    }

    /** Makes the next write validate even an unchanged configuration, because an included file may have an error. */
    public void markReloadIgnored() {
        reloadIgnored = true;
    }

    /** Determines from the cluster settings whether connections to other nodes may send cleartext passwords. */
    public void beforeConnecting(PostgresSettings settings) {
        passwords.othersNeedClearText(
                ConfigPlan.clearTextElsewhere(settings, config).isPresent());
    }

    private void warnAboutCleartext(PostgresSettings settings) {
        PgConfig.Authentication users = passwords.users();
        Optional<String> reason = CleartextAuth.refuseCleartext(users).equals(users)
                ? Optional.empty()
                : CleartextAuth.neededLocally(config.directories())
                        .or(() -> ConfigPlan.clearTextElsewhere(settings, config));
        if (reason.isPresent() && !reason.equals(loggedCleartextReason)) {
            LOG.warn(
                    "Passwords would be sent in cleartext to any program that"
                            + " takes over PostgreSQL's port and requests them, because {}."
                            + " Use scram-sha-256 in the pg_hba.conf of every node;"
                            + " then set require_auth: '!password' for the"
                            + " users under postgresql.authentication. To accept the risk, set require_auth: ''",
                    reason.get());
        }
        loggedCleartextReason = reason;
    }

    /** On first use, renames the postgresql.conf written by the user or initdb to postgresql.base.conf. */
    private void keepBase() throws IOException {
        if (Files.exists(base)) {
            return;
        }
        if (ConfFile.isForeign(conf.path())) {
            AtomicFiles.rename(conf.path(), base);
            AtomicFiles.sync(base.getParent());
            return;
        }
        // With a custom config_dir or config_base_name, the initial file is in the data directory.
        for (String name : List.of("postgresql.base.conf", "postgresql.conf")) {
            Path made = dataDir.resolve(name);
            if (ConfFile.isForeign(made)) {
                AtomicFiles.write(base, Files.readAllBytes(made), backups.mode());
                return;
            }
        }
    }

    private boolean writeConf(ConfigPlan plan, RunAs role, Deadline deadline)
            throws IOException, PostgresException, InterruptedException {
        String text = render(plan, role);
        ConfigPlan validated;
        if (requestedPlan.equals(Optional.of(plan)) && !reloadIgnored) {
            validated = validatedPlan.orElse(plan);
        } else {
            validated = text.equals(conf.text()) && !reloadIgnored ? plan : validate(plan, role, deadline);
            List<String> known = validatedPlan.map(ConfigPlan::warnings).orElse(List.of());
            validated.warnings().stream().filter(line -> !known.contains(line)).forEach(LOG::warn);
        }
        validatedPlan = Optional.of(validated);
        reloadIgnored = false;
        // While the user's include files have an error, skip the cache, so that the next write checks them again.
        requestedPlan = Optional.of(plan).filter(any -> !usesLastValid());
        boolean changed = AtomicFiles.write(conf.path(), render(validated, role), backups.mode());
        if (!usesLastValid()) {
            Files.deleteIfExists(base.resolveSibling(LAST_VALID));
        }
        return changed;
    }

    /** Whether postgresql.conf includes a file of last valid values in place of user files that have an error. */
    public boolean usesLastValid() {
        return validatedPlan
                .flatMap(ConfigPlan::customConf)
                .filter(LAST_VALID::equals)
                .isPresent();
    }

    /**
     * Makes postgresql.conf include a file with the last valid parameter values instead of the user's faulty files,
     * which are never modified. PostgreSQL ignores a reload if any file has a syntax error. A standby could then
     * neither follow a new leader nor be promoted in synchronous_mode_strict, and a primary could not replace a
     * synchronous standby.
     */
    private ConfigPlan withLastValid(ConfigPlan plan, Deadline deadline) throws IOException, InterruptedException {
        Path file = base.resolveSibling(LAST_VALID);
        Optional<String> text = server.lastValidFile(deadline);
        if (text.isPresent()) {
            AtomicFiles.write(file, text.get(), backups.mode());
        }
        return Files.exists(file) ? plan.including(LAST_VALID) : plan;
    }

    /** Checks the configuration with postgres -C, corrects or drops the rejected parameters, and checks again. */
    private ConfigPlan validate(ConfigPlan wanted, RunAs role, Deadline deadline)
            throws IOException, PostgresException, InterruptedException {
        Path draft = conf.path().resolveSibling(conf.path().getFileName() + ".check");
        ConfigPlan plan = wanted;
        try {
            for (int i = 0; i < CHECKS; i++) {
                AtomicFiles.write(draft, render(plan, role), backups.mode());
                List<ParameterError> errors = check.findErrors(draft, deadline);
                ConfigPlan corrected = plan.corrected(errors, PgVersions.ofDataDirectory(dataDir));
                if (corrected.equals(plan)) {
                    errors.forEach(error -> LOG.warn(
                            "PostgreSQL rejects its configuration because of an error in a file other than {}: {}",
                            conf.path(),
                            SecretMasking.isSecret(error.name()) ? error.name() : error.reason()));
                    corrected = errors.isEmpty() ? plan : withLastValid(plan, deadline);
                    if (corrected.equals(plan)) {
                        break;
                    }
                }
                plan = corrected;
            }
        } finally {
            Files.deleteIfExists(draft);
        }
        return plan;
    }

    private String render(ConfigPlan plan, RunAs role) {
        Optional<String> own = Optional.of(base.getFileName().toString()).filter(name -> Files.exists(base));
        return ConfFile.render(plan, plan.customConf().or(() -> own), role);
    }

    private ConfigPlan plan(PostgresSettings settings, RunAs role) throws PostgresException {
        int major = PgVersions.ofDataDirectory(dataDir);
        ConfigPlan plan = ConfigPlan.of(settings, config, role, major);
        if (settings.replacesNames() && role.standby()) {
            // A standby leader that is about to be promoted must still be able to fetch the last WAL from its source.
            plan = plan.keepingWalSources(values());
        }
        if (settings.synchronous().isPresent()) {
            StandbyNames inFile = StandbyNames.parse(value(STANDBY_NAMES).orElse(""));
            SortedMap<String, String> parameters = new TreeMap<>(plan.parameters());
            StandbyNames names = settings.synchronous().get().after(inFile, role.standby());
            parameters.put(STANDBY_NAMES, names.toString());
            if (settings.replication().holdsConsumers() && PgVersions.FAILOVER_SLOTS.isIn(major)) {
                // Both parameters change together, so every standby in the /sync key has what a consumer has received.
                parameters.put(STANDBY_SLOTS, names.slotNames());
            }
            plan = plan.withParameters(parameters, plan.commandLine());
        }
        Predicate<String> isReadable = file -> Files.isReadable(base.resolveSibling(file));
        plan = plan.withoutMissingIncludes(isReadable);
        Optional<String> missing = plan.customConf().filter(isReadable.negate());
        return missing.isEmpty()
                ? plan
                : plan.withoutCustomConf("postgresql.custom_conf names " + missing.get()
                        + ", which cannot be read: using " + base + "; correct the setting");
    }

    private boolean writeRules(String parameter, String name, List<String> lines, ConfigPlan plan) throws IOException {
        Path file = base.resolveSibling(name);
        return writesRules(parameter, file, lines, plan)
                && AtomicFiles.write(file, ConfFile.HEADER + String.join("\n", lines) + "\n", backups.mode());
    }

    /** Whether the agent manages this file: rules are configured, and hba_file or ident_file points to it. */
    private static boolean writesRules(String parameter, Path file, List<String> lines, ConfigPlan plan) {
        return !lines.isEmpty() && file.toString().equals(plan.parameters().get(parameter));
    }

    /**
     * After a failed start, restores the parameters and pg_hba.conf of the last successful start, keeping the role.
     * Returns the command-line parameters to use; empty if the previous configuration is identical or unknown.
     */
    public Optional<SortedMap<String, String>> restorePrevious(PostgresSettings settings, RunAs role)
            throws PostgresException {
        ConfigPlan plan = validatedPlan.orElseThrow();
        try {
            SortedMap<String, String> former = new TreeMap<>(ConfFile.values(
                    new String(backups.readBackup(conf.path().getFileName().toString()), StandardCharsets.UTF_8)));
            byte[] rules = backups.readBackup("pg_hba.conf");
            Path hba = base.resolveSibling("pg_hba.conf");
            // If the agent does not manage pg_hba.conf, a difference is the user's edit and is not reverted.
            boolean otherRules = writesRules("hba_file", hba, plan.hba(), plan)
                    && rules.length > 0
                    && Files.exists(hba)
                    && !Arrays.equals(rules, Files.readAllBytes(hba));
            former.keySet().removeIf(RecoveryFiles::isRecoveryParameter);
            if (settings.synchronous().isPresent() && !former.isEmpty()) {
                // Do not revert synchronous_standby_names: it must stay consistent with the /sync key in the DCS.
                former.put(STANDBY_NAMES, value(STANDBY_NAMES).orElse(""));
            }
            if (former.isEmpty() || (former.equals(withoutRecovery(plan.parameters())) && !otherRules)) {
                return Optional.empty();
            }
            LOG.warn("PostgreSQL did not start with its changed configuration;"
                    + " retrying with the configuration of its last successful start");
            SortedMap<String, String> commandLine = Gucs.reverted(plan.commandLine(), former);
            former.putAll(commandLine);
            AtomicFiles.write(conf.path(), render(plan.withParameters(former, commandLine), role), backups.mode());
            if (otherRules) {
                AtomicFiles.write(hba, rules, backups.mode());
            }
            return Optional.of(commandLine);
        } catch (IOException e) {
            throw new PostgresException(
                    "cannot restore PostgreSQL's previous configuration: " + DataDirectory.reason(e), e);
        }
    }

    private static SortedMap<String, String> withoutRecovery(Map<String, String> parameters) {
        SortedMap<String, String> rest = new TreeMap<>(parameters);
        rest.keySet().removeIf(RecoveryFiles::isRecoveryParameter);
        return rest;
    }

    public SortedMap<String, String> commandLine() {
        return validatedPlan.map(plan -> new TreeMap<>(plan.commandLine())).orElse(new TreeMap<>());
    }

    /** Returns the last written synchronous_commit. It cannot be queried, because the agent's sessions override it. */
    public String synchronousCommit() {
        return validatedPlan
                .map(plan -> plan.parameters().get("synchronous_commit"))
                .orElse("on");
    }

    public Optional<Upstream> upstream() {
        return value("primary_conninfo").flatMap(this::upstreamOf);
    }

    /**
     * Parses a connection string into an upstream node. If its host and port match the primary_conninfo that the agent
     * wrote to postgresql.conf, the node name comes from a comment in that file; otherwise the host is the name.
     */
    public Optional<Upstream> upstreamOf(String conninfo) {
        Map<String, String> keys = ConnInfo.parse(conninfo);
        String host = keys.getOrDefault("host", "");
        String port = keys.getOrDefault("port", "5432");
        if (host.isEmpty() || conninfo.equals(ConfigPlan.NO_UPSTREAM) || !Upstream.isValid(host, port)) {
            return Optional.empty();
        }
        Optional<Map<String, String>> ours = value("primary_conninfo").map(ConnInfo::parse);
        boolean same = ours.isPresent()
                && host.equals(ours.get().get("host"))
                && port.equals(ours.get().getOrDefault("port", "5432"));
        String name = same ? conf.upstreamName().orElse(host) : host;
        String database = keys.getOrDefault("dbname", config.database());
        return Optional.of(new Upstream(NodeName.describing(name), host, port, database));
    }

    public Optional<String> value(String name) {
        return conf.value(name);
    }

    public Map<String, String> values() {
        return conf.values();
    }

    /**
     * Removes synchronous_standby_names from the configuration file. The next start as primary then takes the value
     * from the /sync key, which a restore or an upgrade has rewritten.
     */
    public void forgetStandbyNames() throws IOException {
        if (value(STANDBY_NAMES).isPresent()) {
            AtomicFiles.write(
                    conf.path(), conf.text().replaceAll("(?m)^" + STANDBY_NAMES + " = .*\n", ""), backups.mode());
        }
    }
}

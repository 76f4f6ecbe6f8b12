package org.pgregent.pg.config;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Predicate;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.config.ConfigCheck.Complaint;
import org.pgregent.pg.process.AtomicFiles;
import org.pgregent.pg.process.DataFolder;
import org.pgregent.pg.process.Deadline;
import org.pgregent.pg.process.PgVersions;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The server's configuration files. At run time the user's base file is weakest, then the generated one, then
 * postgresql.auto.conf, then the command line.
 */
public final class PgConfigFiles {

    private static final Logger LOG = LoggerFactory.getLogger(PgConfigFiles.class);
    private static final int CHECKS = 8;
    private static final String LAST_VALID = "postgresql.last-valid.conf";
    static final String STANDBY_NAMES = "synchronous_standby_names";

    private volatile PgConfig config;
    private final PgPass passwords;
    private final ConfigCheck check;
    private final ConfigChanges changes;
    private final ConfigCopies copies;
    private final Path dataDir;
    private final ConfFile conf;
    private final Path base;
    // What was last wanted, and what the server took of it: no need to ask again, or to say again what was wrong.
    private Optional<ConfigPlan> asked = Optional.empty();
    private volatile Optional<ConfigPlan> taken = Optional.empty();
    private Optional<String> toldOfClearText = Optional.empty();

    public PgConfigFiles(PgConfig config, PgPass passwords, ConfigCheck check, ConfigChanges changes) {
        this.config = config;
        this.passwords = passwords;
        this.check = check;
        this.changes = changes;
        this.copies = new ConfigCopies(config.folders());
        this.dataDir = config.dataDir();
        Path folder = config.folders().configDir();
        this.conf = new ConfFile(folder.resolve(config.folders().confName() + ".conf"));
        this.base = folder.resolve(config.folders().confName() + ".base.conf");
    }

    /** The next writing goes by this; where the files are stays as it was. Returns whether the users changed. */
    public boolean reconfigure(PgConfig changed) {
        config = changed;
        return passwords.reconfigure(changed.authentication());
    }

    public Path conf() {
        return conf.path();
    }

    public ConfigCopies copies() {
        return copies;
    }

    /**
     * What a server is to be when it starts next.
     *
     * @param standby whether it asks for standby
     * @param upstream whom to follow then
     */
    public record RunAs(boolean standby, Optional<Upstream> upstream) {
        public static final RunAs PRIMARY = new RunAs(false, Optional.empty());

        public static RunAs standbyOf(Optional<Upstream> upstream) {
            return new RunAs(true, upstream);
        }
    }

    /** The role the files ask for now. */
    public RunAs role() {
        return isStandby() ? RunAs.standbyOf(upstream()) : RunAs.PRIMARY;
    }

    public boolean isStandby() {
        return Files.exists(dataDir.resolve("standby.signal")) || Files.exists(dataDir.resolve("recovery.signal"));
    }

    /** For a copy of another node's data, which must never be started as a primary of its own. */
    public void makeStandby() throws PostgresException {
        signal(true);
    }

    private boolean signal(boolean standby) throws PostgresException {
        try {
            return RecoveryFiles.signal(dataDir, standby);
        } catch (IOException e) {
            throw new PostgresException("cannot change the standby signal: " + DataFolder.reason(e), e);
        }
    }

    /** Brings all files in line. Returns whether any of them changed. */
    public boolean write(PostgresSettings settings, RunAs role, Deadline deadline)
            throws PostgresException, InterruptedException {
        boolean changed = prepare(settings, role, deadline);
        boolean signalled = signal(role.standby());
        return changed || signalled;
    }

    /** The same without the signal: the folder is not yet what the files speak of. */
    public boolean prepare(PostgresSettings settings, RunAs role, Deadline deadline)
            throws PostgresException, InterruptedException {
        try {
            beforeConnecting(settings);
            Files.createDirectories(base.getParent());
            keepBase();
            copies.bringOver();
            if (role.upstream().isPresent()) {
                passwords.write(role.upstream().get());
            }
            ConfigPlan plan = plan(settings, role);
            boolean changed = writeConf(plan, role, deadline);
            changed |= writeRules("hba_file", "pg_hba.conf", plan.hba(), plan);
            changed |= writeRules("ident_file", "pg_ident.conf", plan.ident(), plan);
            changed |= RecoveryFiles.strip(dataDir, RecoveryFiles::isOfRecovery);
            if (settings.synchronous().isPresent() && RecoveryFiles.strip(dataDir, STANDBY_NAMES::equals)) {
                LOG.warn(
                        "synchronous_standby_names was set by ALTER SYSTEM: removed, because synchronous_mode manages it; use the tags nosync and sync_priority");
                changed = true;
            }
            tellOfClearText(settings);
            return changed;
        } catch (IOException e) {
            throw new PostgresException("cannot write PostgreSQL's configuration: " + DataFolder.reason(e), e);
        }
    }

    /** Decides by the cluster's settings how this node connects to others. */
    public void beforeConnecting(PostgresSettings settings) {
        passwords.othersNeedClearText(
                ConfigPlan.clearTextElsewhere(settings, config).isPresent());
    }

    /** Once for each reason, unless {@code require_auth} is set. */
    private void tellOfClearText(PostgresSettings settings) {
        PgConfig.Authentication users = passwords.users();
        Optional<String> reason = ClearText.refusedBy(users).equals(users)
                ? Optional.empty()
                : ClearText.neededHere(config.folders()).or(() -> ConfigPlan.clearTextElsewhere(settings, config));
        if (reason.isPresent() && !reason.equals(toldOfClearText)) {
            LOG.warn(
                    "Passwords are sent in clear to any program that has taken PostgreSQL's port and asks for them, because {}."
                            + " Use scram-sha-256 in the pg_hba.conf of every node; then set require_auth: '!password' for the"
                            + " users below postgresql.authentication. To leave it like this, set require_auth: ''",
                    reason.get());
        }
        toldOfClearText = reason;
    }

    /** The first time the file is the user's or initdb's own: that becomes the base. */
    private void keepBase() throws IOException {
        if (Files.exists(base)) {
            return;
        }
        if (ConfFile.isForeign(conf.path())) {
            Files.move(conf.path(), base, StandardCopyOption.ATOMIC_MOVE);
            AtomicFiles.sync(base.getParent());
            return;
        }
        // With a folder or a name of its own, what there is to begin with lies in the data folder.
        for (String name : List.of("postgresql.base.conf", "postgresql.conf")) {
            Path made = dataDir.resolve(name);
            if (ConfFile.isForeign(made)) {
                AtomicFiles.write(base, Files.readAllBytes(made), copies.mode());
                return;
            }
        }
    }

    private boolean writeConf(ConfigPlan plan, RunAs role, Deadline deadline)
            throws IOException, PostgresException, InterruptedException {
        String text = render(plan, role);
        ConfigPlan fitting;
        if (asked.equals(Optional.of(plan))) {
            fitting = taken.orElse(plan);
        } else {
            fitting = text.equals(conf.text()) ? plan : sift(plan, role, deadline);
            List<String> known = taken.map(ConfigPlan::warnings).orElse(List.of());
            fitting.warnings().stream().filter(line -> !known.contains(line)).forEach(LOG::warn);
        }
        taken = Optional.of(fitting);
        // The user may correct the files at any time, so they are checked again.
        asked = Optional.of(plan).filter(any -> !usesLastValid());
        boolean changed = AtomicFiles.write(conf.path(), render(fitting, role), copies.mode());
        if (!usesLastValid()) {
            Files.deleteIfExists(base.resolveSibling(LAST_VALID));
        }
        return changed;
    }

    /** The user's files have an error, so the generated file includes their last valid values instead. */
    public boolean usesLastValid() {
        return taken.flatMap(ConfigPlan::customConf).filter(LAST_VALID::equals).isPresent();
    }

    /**
     * With a syntax error in any file, PostgreSQL ignores a reload. A standby could then neither follow a new leader nor be promoted in
     * strict mode, and a primary could not replace a synchronous standby. The user's files are never changed.
     */
    private ConfigPlan withLastValid(ConfigPlan plan, Deadline deadline) throws IOException, InterruptedException {
        Path file = base.resolveSibling(LAST_VALID);
        Optional<String> text = changes.lastValidFile(deadline);
        if (text.isPresent()) {
            AtomicFiles.write(file, text.get(), copies.mode());
        }
        return Files.exists(file) ? plan.including(LAST_VALID) : plan;
    }

    /** Asks the server what it would say to the file, and again without what it refuses. */
    private ConfigPlan sift(ConfigPlan wanted, RunAs role, Deadline deadline)
            throws IOException, PostgresException, InterruptedException {
        Path draft = conf.path().resolveSibling(conf.path().getFileName() + ".check");
        ConfigPlan plan = wanted;
        try {
            for (int i = 0; i < CHECKS; i++) {
                AtomicFiles.write(draft, render(plan, role), copies.mode());
                List<Complaint> complaints = check.complaints(draft, deadline);
                ConfigPlan mended = plan.mended(complaints);
                if (mended.equals(plan)) {
                    complaints.forEach(complaint -> LOG.warn(
                            "PostgreSQL refuses its configuration for something that stands in another file than {}: {}",
                            conf.path(),
                            Confidential.isSecret(complaint.name()) ? complaint.name() : complaint.reason()));
                    mended = complaints.isEmpty() ? plan : withLastValid(plan, deadline);
                    if (mended.equals(plan)) {
                        break;
                    }
                }
                plan = mended;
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
        ConfigPlan plan = ConfigPlan.of(settings, config, role, PgVersions.ofFolder(dataDir));
        if (settings.synchronous().isPresent()) {
            StandbyNames inFile = StandbyNames.parse(value(STANDBY_NAMES).orElse(""));
            SortedMap<String, String> parameters = new TreeMap<>(plan.parameters());
            parameters.put(
                    STANDBY_NAMES,
                    settings.synchronous().get().after(inFile, role.standby()).toString());
            plan = plan.withParameters(parameters, plan.commandLine());
        }
        Predicate<String> isReadable = file -> Files.isReadable(base.resolveSibling(file));
        plan = plan.withoutMissingIncludes(isReadable);
        Optional<String> missing = plan.customConf().filter(isReadable.negate());
        return missing.isEmpty()
                ? plan
                : plan.withoutCustomConf("postgresql.custom_conf names " + missing.get()
                        + ", which cannot be read: going on with " + base + "; correct the setting");
    }

    private boolean writeRules(String parameter, String name, List<String> lines, ConfigPlan plan) throws IOException {
        Path file = base.resolveSibling(name);
        return writesRules(parameter, file, lines, plan)
                && AtomicFiles.write(file, ConfFile.HEADER + String.join("\n", lines) + "\n", copies.mode());
    }

    /** Not where the user has named a file of his own. */
    private static boolean writesRules(String parameter, Path file, List<String> lines, ConfigPlan plan) {
        return !lines.isEmpty() && file.toString().equals(plan.parameters().get(parameter));
    }

    /**
     * After a start that failed: writes the parameters and the rules that a server last started with, for the same role.
     *
     * @return what the command line is to be then; empty if those are the same, or unknown
     */
    public Optional<SortedMap<String, String>> takeBack(PostgresSettings settings, RunAs role)
            throws PostgresException {
        ConfigPlan plan = taken.orElseThrow();
        try {
            SortedMap<String, String> former = new TreeMap<>(ConfFile.values(
                    new String(copies.kept(conf.path().getFileName().toString()), StandardCharsets.UTF_8)));
            byte[] rules = copies.kept("pg_hba.conf");
            Path hba = base.resolveSibling("pg_hba.conf");
            // In a file that the agent does not write, a difference is the user's edit.
            boolean otherRules = writesRules("hba_file", hba, plan.hba(), plan)
                    && rules.length > 0
                    && Files.exists(hba)
                    && !Arrays.equals(rules, Files.readAllBytes(hba));
            former.keySet().removeIf(RecoveryFiles::isOfRecovery);
            if (settings.synchronous().isPresent() && !former.isEmpty()) {
                // The key sync relies on the present names.
                former.put(STANDBY_NAMES, value(STANDBY_NAMES).orElse(""));
            }
            if (former.isEmpty() || former.equals(withoutRecovery(plan.parameters())) && !otherRules) {
                return Optional.empty();
            }
            LOG.warn("PostgreSQL did not start with its changed configuration: trying the one it last started with");
            SortedMap<String, String> commandLine = Gucs.takenBack(plan.commandLine(), former);
            former.putAll(commandLine);
            AtomicFiles.write(conf.path(), render(plan.withParameters(former, commandLine), role), copies.mode());
            if (otherRules) {
                AtomicFiles.write(hba, rules, copies.mode());
            }
            return Optional.of(commandLine);
        } catch (IOException e) {
            throw new PostgresException("cannot take back PostgreSQL's configuration: " + DataFolder.reason(e), e);
        }
    }

    private static SortedMap<String, String> withoutRecovery(Map<String, String> parameters) {
        SortedMap<String, String> rest = new TreeMap<>(parameters);
        rest.keySet().removeIf(RecoveryFiles::isOfRecovery);
        return rest;
    }

    /** The parameters that no file may change, as last written; empty before that. */
    public SortedMap<String, String> commandLine() {
        return taken.map(plan -> new TreeMap<>(plan.commandLine())).orElse(new TreeMap<>());
    }

    /** As last written. The agent's own sessions cannot tell, because they lower it. */
    public String synchronousCommit() {
        return taken.map(plan -> plan.parameters().get("synchronous_commit")).orElse("on");
    }

    /** Whom the files name, if they were written here. */
    public Optional<Upstream> upstream() {
        return value("primary_conninfo").flatMap(this::upstreamOf);
    }

    /** The node's name is not part of a connection string; it stands in a comment of our file, if the file speaks of that node. */
    public Optional<Upstream> upstreamOf(String conninfo) {
        Map<String, String> keys = ConnInfo.parse(conninfo);
        String host = keys.getOrDefault("host", "");
        String port = keys.getOrDefault("port", "5432");
        if (host.isEmpty() || host.contains("/") || !port.matches("\\d{1,5}")) {
            return Optional.empty();
        }
        Optional<Map<String, String>> ours = value("primary_conninfo").map(ConnInfo::parse);
        boolean same = ours.isPresent()
                && host.equals(ours.get().get("host"))
                && port.equals(ours.get().getOrDefault("port", "5432"));
        String name = same ? conf.followed().orElse(host) : host;
        String database = keys.getOrDefault("dbname", config.database());
        return Optional.of(new Upstream(new NodeName(name), host, Integer.parseInt(port), database));
    }

    /** What the generated file sets the parameter to. */
    public Optional<String> value(String name) {
        return conf.value(name);
    }

    public Map<String, String> values() {
        return conf.values();
    }
}

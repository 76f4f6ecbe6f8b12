package org.pgregent.operations.health;

import static org.pgregent.host.Quantities.size;
import static org.pgregent.operations.health.Finding.warning;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Supplier;
import org.pgregent.admin.model.HealthCode;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.PostgresView.Slot;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.DiskSpace;
import org.pgregent.host.ProcessorLoad;
import org.pgregent.operations.backup.Backups;
import org.pgregent.operations.events.Webhook;
import org.pgregent.operations.generation.PgGenerations;
import org.pgregent.operations.health.NodeReport.Fact;
import org.pgregent.operations.pooler.IncludedPooler;
import org.pgregent.operations.pooler.PgClients;
import org.pgregent.pg.observe.Diagnostics;
import org.pgregent.pg.process.DataDirectory;

/**
 * The checks that only a node itself can make. They query PostgreSQL, the file system and the poolers, and may block.
 */
public final class NodeChecks {

    private static final Duration TIMEOUT = Duration.ofSeconds(2);
    private static final Duration ARCHIVE_DELAY_MAX = Duration.ofMinutes(5);
    private static final int DISK_WARNING_PERCENT = 10;
    private static final int DISK_CRITICAL_PERCENT = 3;
    private static final long XID_AGE_WARNING = 1_500_000_000;
    private static final long XID_AGE_CRITICAL = 2_000_000_000;
    private static final long PAGE_BYTES = 8192;
    private static final long LAG_MIN = 1 << 20;

    /** The default of wal_keep_size. A slot that retains less WAL costs nothing. */
    private static final long UNUSED_SLOT_BYTES = 128L << 20;

    private static final long SLOT_BYTES = 1L << 30;

    private final NodeName name;
    private final Path dataDir;
    private final Supplier<Map<String, Object>> configuration;
    private final Diagnostics diagnostics;
    private final PgClients clients;
    private final IncludedPooler pooler;
    private final Backups backups;
    private final PgGenerations generations;
    private final Webhook webhook;

    /** @param configuration returns the current local configuration, which names certificate files */
    public NodeChecks(
            NodeName name,
            Path dataDir,
            Supplier<Map<String, Object>> configuration,
            Diagnostics diagnostics,
            PgClients clients,
            IncludedPooler pooler,
            Backups backups,
            PgGenerations generations,
            Webhook webhook) {
        this.webhook = webhook;
        this.generations = generations;
        this.backups = backups;
        this.name = name;
        this.dataDir = dataDir;
        this.configuration = configuration;
        this.diagnostics = diagnostics;
        this.clients = clients;
        this.pooler = pooler;
    }

    NodeReport run(Optional<Cycle> cycle, Map<String, Long> lagging, Instant now) throws InterruptedException {
        NodeReport report = new NodeReport(
                new ArrayList<>(),
                Optional.empty(),
                EnumSet.noneOf(Fact.class),
                List.copyOf(lagging.keySet()),
                new TreeMap<>());
        List<Finding> findings = report.findings();
        formerData(report);
        disk(report);
        poolers(report);
        webhook(report);
        diagnostics
                .ignoredSettings()
                .forEach(why -> findings.add(warning(
                        HealthCode.SETTING_IGNORED,
                        "A setting is not in effect: " + why,
                        "Correct it with 'regentctl edit-config', or in the node's file")));
        lagging.forEach((standby, bytes) -> findings.add(warning(
                        HealthCode.RECEIVE_LAG,
                        "%s has not received %s of WAL from %s".formatted(standby, size(bytes), name),
                        "Check its disk and the network")
                .about(standby)));
        Set<Path> certificates = new TreeSet<>(
                CertificateChecks.certificateFiles(configuration.get()).toList());
        Optional<Cycle> running =
                cycle.filter(last -> last.node().postgres().process() == PostgresView.Process.RUNNING);
        Optional<Diagnostics.Server> server = running.isPresent() ? server(running.get(), report) : Optional.empty();
        server.flatMap(Diagnostics.Server::certificate).map(dataDir::resolve).ifPresent(certificates::add);
        certificates.forEach(
                file -> CertificateChecks.certificate(name, file, now).ifPresent(findings::add));
        if (certificates.stream().anyMatch(file -> CertificateChecks.isExpiredIdentity(file, now))) {
            report.facts().add(Fact.CERTIFICATE_EXPIRED);
        }
        Optional<Finding> obstacle = running.flatMap(this::obstacle);
        obstacle.ifPresent(findings::add);
        if (running.isEmpty() || obstacle.isPresent()) {
            report.facts().add(Fact.CANNOT_LEAD);
        }
        if (new DynamicConfig(configuration.get()).section("zookeeper").containsKey("embedded")) {
            report.facts().add(Fact.HOSTS_DCS_SERVER);
        }
        return new NodeReport(
                findings, server.map(Diagnostics.Server::version), report.facts(), report.lagging(), report.details());
    }

    private Optional<Finding> obstacle(Cycle cycle) {
        if (!cycle.node().guard().allowsLeading()) {
            return Optional.of(warning(
                    HealthCode.FENCING_BROKEN,
                    name + " cannot become the leader, because its guard or watchdog does not work",
                    "Run 'regentctl logs " + name + "'"));
        }
        Optional<String> obstacle = cycle.node().postgres().sync().obstacle();
        return obstacle.map(why -> warning(
                HealthCode.STANDBY_NOT_PROMOTABLE,
                name + " cannot be promoted, because it is " + why,
                "Correct postgresql.auto.conf there"));
    }

    private Optional<Diagnostics.Server> server(Cycle cycle, NodeReport report) throws InterruptedException {
        List<Finding> findings = report.findings();
        findings.addAll(slots(name, cycle.node().postgres()));
        findings.addAll(disconnected(cycle));
        try {
            Diagnostics.Server server = diagnostics.server(ProcessorLoad.stretch(TIMEOUT));
            archive(name, server).ifPresent(findings::add);
            replay(name, cycle, server.delaysReplay()).ifPresent(findings::add);
            server.untrustedPlugins()
                    .ifPresent(plugins -> findings.add(warning(
                            HealthCode.OUTPUT_PLUGIN_UNTRUSTED,
                            "Logical slots on %s cannot be read, because it does not trust their output plug-ins"
                                    .formatted(name),
                            "Add %s to output_plugin_libraries".formatted(plugins))));
            if (server.lowersSynchronousCommit()) {
                report.facts().add(Fact.LOWERS_SYNCHRONOUS_COMMIT);
            }
            report.details().put(NodeReport.ALTERED, server.altered());
            if (cycle.node().postgres().isPrimary()) {
                primary(cycle, server, report);
            } else {
                backups.obstacle()
                        .ifPresent(why -> findings.add(warning(
                                HealthCode.STANDBY_CANNOT_BACK_UP,
                                "Backups would fail after a failover to " + name + ": " + why,
                                "Install pgBackRest on that node, and give it access to the repository")));
            }
            return Optional.of(server);
        } catch (PostgresException e) {
            findings.add(warning(
                            HealthCode.AGENT_CANNOT_QUERY,
                            "The agent of %s cannot query PostgreSQL: %s".formatted(name, e.getMessage()),
                            "Check postgresql.authentication.superuser, pg_hba.conf and the number of connections")
                    .about(name.value()));
            return Optional.empty();
        }
    }

    private void primary(Cycle cycle, Diagnostics.Server server, NodeReport report) {
        List<Finding> findings = report.findings();
        wraparound(server.xidAge()).ifPresent(findings::add);
        server.readOnlyDatabases()
                .ifPresent(names -> findings.add(Finding.notice(
                        HealthCode.DATABASE_READ_ONLY,
                        "default_transaction_read_only is on in " + names,
                        "If that is not intended, reset it with ALTER DATABASE")));
        if (server.hasInvalidRules()) {
            findings.add(warning(
                    HealthCode.HBA_INVALID,
                    "pg_hba.conf has an error, so the previous rules are still in effect",
                    "Find it in the view pg_hba_file_rules, and correct it with 'regentctl edit-config'"));
        }
        BackupChecks checks = new BackupChecks(backups.status(), server.archives(), cycle.wall());
        report.details().put(NodeReport.BACKUP, checks.summary());
        findings.addAll(checks.findings());
    }

    static Optional<Finding> wraparound(long age) {
        if (age < XID_AGE_WARNING) {
            return Optional.empty();
        }
        return Optional.of(new Finding(
                HealthCode.WRAPAROUND_NEAR,
                age >= XID_AGE_CRITICAL,
                "Writes stop in about %d million transactions, to prevent a wraparound of their IDs"
                        .formatted((Integer.MAX_VALUE - age) / 1_000_000),
                Outage.VACUUM));
    }

    private void webhook(NodeReport report) {
        report.facts().add(webhook.isConfigured() ? Fact.HAS_WEBHOOK : Fact.LACKS_WEBHOOK);
        webhook.failure().ifPresent(why -> report.findings()
                .add(Finding.notice(
                        HealthCode.WEBHOOK_FAILING,
                        "Alerts of " + name + " are waiting, because " + why,
                        "Correct regent.webhook, and run 'regentctl events --test-webhook'")));
    }

    private void poolers(NodeReport report) {
        clients.consoleProblems().forEach(why -> report.findings()
                .add(warning(
                        HealthCode.POOLER_DOWN,
                        "A pooler does not work: " + why,
                        "Start it, or correct regent.poolers")));
        pooler.status().ifPresent(status -> includedPooler(status, report));
    }

    private void includedPooler(IncludedPooler.Status status, NodeReport report) {
        List<Finding> findings = report.findings();
        if (status.problem().isPresent()) {
            findings.add(warning(
                    HealthCode.POOLER_DOWN,
                    "The pooler of %s does not work: %s"
                            .formatted(name, status.problem().get()),
                    "Remove that cause, or read 'regentctl logs %s --pooler'".formatted(name)));
        } else {
            report.details().put(NodeReport.POOLER_PORT, status.port());
        }
        status.state().ifPresent(state -> findings.addAll(PoolerChecks.of(name, state)));
        if (!status.refusedLines().isEmpty()) {
            findings.add(Finding.notice(
                    HealthCode.POOLER_CANNOT_ENFORCE_RULE,
                    "The pooler cannot enforce line %s of pg_hba.conf, and refuses the clients that depend on it"
                            .formatted(Finding.list(status.refusedLines(), "and")),
                    "Let them use PostgreSQL's own port"));
        }
    }

    private void disk(NodeReport report) {
        List<Finding> findings = report.findings();
        Set<Long> seen = new HashSet<>();
        for (Path directory : List.of(dataDir, dataDir.resolve("pg_wal"))) {
            try {
                DiskSpace space = DiskSpace.of(directory);
                if (Files.exists(directory) && seen.add(space.device())) {
                    report.details().putIfAbsent(NodeReport.DISK_FREE, space.usable());
                    disk(name, directory, space.used(), space.usable()).ifPresent(findings::add);
                }
                // Only the volume of the data directory counts here. If a separate WAL volume is full, PostgreSQL keeps
                // writing until it has used its recycled segments, and then stops.
                if (directory.equals(dataDir) && space.used() > 0 && space.usable() < PAGE_BYTES) {
                    report.facts().add(Fact.DISK_FULL);
                }
            } catch (IOException e) {
                findings.add(warning(
                        HealthCode.DISK_UNREADABLE,
                        "%s cannot read the free space of %s: %s".formatted(name, directory, DataDirectory.reason(e)),
                        "Check the file system"));
            }
        }
    }

    /** Computes the percentage as df does, without the blocks that are reserved for root. */
    static Optional<Finding> disk(NodeName name, Path directory, long used, long free) {
        long percent = 100 * free / Math.max(1, used + free);
        if (used + free == 0 || percent >= DISK_WARNING_PERCENT) {
            return Optional.empty();
        }
        return Optional.of(new Finding(
                HealthCode.DISK_NEARLY_FULL,
                percent < DISK_CRITICAL_PERCENT,
                "%s has only %s (%d %%) free in %s".formatted(name, size(free), percent, directory),
                "Enlarge the file system or free some space, but never delete files in pg_wal"));
    }

    static List<Finding> slots(NodeName name, PostgresView postgres) {
        List<Finding> findings = new ArrayList<>();
        for (Slot slot : postgres.slots()) {
            long retained = slot.restartLsn()
                    .flatMap(start -> postgres.wal().position().map(start::behind))
                    .orElse(0L);
            // A standby's slots are copies that no consumer uses.
            boolean unused = postgres.isPrimary() && !slot.active();
            if (slot.name().equals(Slot.ARCHIVE_SLOT_NAME)) {
                // The agent itself limits the WAL that this slot retains, and the archive check reports the underlying
                // problem.
                continue;
            }
            if (slot.lost()) {
                findings.add(warning(
                        HealthCode.SLOT_LOST,
                        "The replication slot %s on %s has lost its WAL".formatted(slot.name(), name),
                        "Drop the slot, and initialize its consumer again"));
            } else if (retained > (unused ? UNUSED_SLOT_BYTES : SLOT_BYTES)) {
                findings.add(warning(
                                HealthCode.SLOT_RETAINS_WAL,
                                "The %sreplication slot %s on %s retains %s of WAL"
                                        .formatted(unused ? "inactive " : "", slot.name(), name, size(retained)),
                                "Let its consumer catch up, or drop the slot and"
                                        + " remove it from 'slots' with 'regentctl edit-config'")
                        .about(slot.name()));
            }
        }
        return findings;
    }

    static Optional<Finding> archive(NodeName name, Diagnostics.Server server) {
        if (!server.archiveFails() && server.archiveDelay().compareTo(ARCHIVE_DELAY_MAX) <= 0) {
            return Optional.empty();
        }
        return Optional.of(warning(
                HealthCode.ARCHIVING_STALLED,
                "WAL archiving on %s %s; the oldest file has waited for %d s"
                        .formatted(
                                name,
                                server.archiveFails() ? "fails" : "is behind",
                                server.archiveDelay().toSeconds()),
                ("Repair archive_command before pg_wal fills the disk;"
                                + " 'regentctl logs %s --postgres' shows its errors")
                        .formatted(name)));
    }

    /** Compares only positions from one query. Those in the DCS are up to loop_wait old, which would look like lag. */
    static Map<String, Long> lagging(Cycle cycle) {
        Map<String, Long> lagging = new TreeMap<>();
        Lsn position = cycle.node().postgres().wal().position().orElse(Lsn.ZERO);
        for (PostgresView.Replica standby : cycle.node().postgres().replicas()) {
            long lag = standby.flushed().orElse(position).behind(position);
            if (lag > lagLimit(cycle)
                    && cycle.cluster().members().stream()
                            .anyMatch(member -> member.name().value().equals(standby.applicationName()))) {
                lagging.put(standby.applicationName(), lag);
            }
        }
        return lagging;
    }

    /** A standby whose WAL receiver hangs still reports that it streams, after the leader has closed the connection. */
    private List<Finding> disconnected(Cycle cycle) {
        PostgresView postgres = cycle.node().postgres();
        if (!cycle.cluster().isLeader(name) || postgres.probe() != PostgresView.Probe.ANSWERED) {
            return List.of();
        }
        return cycle.cluster().members().stream()
                .filter(member -> claimsToStreamFromLeader(member) && !isConnected(member, postgres))
                .map(member -> warning(
                                HealthCode.STANDBY_NOT_STREAMING,
                                "%s does not stream WAL: it has no connection to %s".formatted(member.name(), name),
                                "Check its WAL receiver and the network, or run 'regentctl restart %s'"
                                        .formatted(member.name()))
                        .about(member.name().value()))
                .toList();
    }

    private boolean claimsToStreamFromLeader(MemberView member) {
        return !member.name().equals(name)
                && member.tags().replicateFrom().isEmpty()
                && member.replicationState().equals(Optional.of("streaming"));
    }

    private static boolean isConnected(MemberView member, PostgresView postgres) {
        String memberName = member.name().value();
        return postgres.replicas().stream()
                .anyMatch(standby -> standby.applicationName().equals(memberName));
    }

    private static long lagLimit(Cycle cycle) {
        return Math.max(LAG_MIN, cycle.settings().maximumLagOnFailover());
    }

    static Optional<Finding> replay(NodeName name, Cycle cycle, boolean delaysReplay) {
        PostgresView.Wal wal = cycle.node().postgres().wal();
        if (wal.replayPaused()) {
            return Optional.of(warning(
                    HealthCode.REPLAY_PAUSED,
                    "WAL replay is paused on " + name,
                    wal.insufficientSettings().isPresent()
                            ? "Restart it, so that its limits match the primary's"
                            : "Run SELECT pg_wal_replay_resume() there"));
        }
        return wal.replayed()
                .flatMap(replayed -> wal.position().map(replayed::behind))
                .filter(bytes -> bytes > lagLimit(cycle) && !delaysReplay)
                .map(bytes -> warning(
                        HealthCode.REPLAY_LAG,
                        "%s has not replayed %s of WAL".formatted(name, size(bytes)),
                        "Check its disk, and look for long queries that conflict with recovery"));
    }

    private void formerData(NodeReport report) {
        try {
            generations.formerData().stream().findFirst().ifPresent(directory -> report.details()
                    .put(NodeReport.FORMER_DATA, directory.toString()));
            if (backups.status().settings().isPresent()) {
                generations.obstacleToACopy(backups.smallestBackupBytes()).ifPresent(why -> report.findings()
                        .add(Finding.notice(
                                HealthCode.RESTORE_ONLY_IN_PLACE,
                                "'regentctl restore --replace-cluster' would fail on " + name + ", because " + why,
                                "Change that, or plan for 'regentctl restore --in-place'")));
            }
        } catch (IOException e) {
            report.findings()
                    .add(warning(
                            HealthCode.DISK_UNREADABLE,
                            name + " cannot list its old data directories: " + DataDirectory.reason(e),
                            "Check its state directory"));
        }
    }
}

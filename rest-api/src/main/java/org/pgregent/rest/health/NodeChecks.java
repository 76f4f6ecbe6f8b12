package org.pgregent.rest.health;

import static org.pgregent.rest.health.Finding.size;
import static org.pgregent.rest.health.Finding.warning;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumSet;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.pgregent.config.Renewal;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.Now;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.PostgresView.Slot;
import org.pgregent.core.port.PostgresException;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.tls.PemFile;
import org.pgregent.pg.observe.Diagnostics;
import org.pgregent.pg.process.DiskSpace;
import org.pgregent.rest.health.Finding.Check;
import org.pgregent.rest.health.NodeReport.Fact;

/** The checks that only a node itself can make. They query PostgreSQL, the file system and the DCS servers, and may block. */
public final class NodeChecks {

    private static final Duration TIMEOUT = Duration.ofSeconds(2);
    private static final Duration ARCHIVE_DELAY_MAX = Duration.ofMinutes(5);
    private static final int CERTIFICATE_WARNING_DAYS = 30;
    private static final int CERTIFICATE_CRITICAL_DAYS = 7;
    private static final int DISK_WARNING_PERCENT = 10;
    private static final int DISK_CRITICAL_PERCENT = 3;
    private static final long LAG_MIN = 1 << 20;

    /** The default of wal_keep_size. A slot that retains less WAL costs nothing. */
    private static final long UNUSED_SLOT_BYTES = 128L << 20;

    private static final long SLOT_BYTES = 1L << 30;
    private static final Set<String> CERTIFICATE_KEYS =
            Set.of("certfile", "cafile", "cert", "cacert", "sslcert", "sslrootcert");

    private final NodeName name;
    private final Path dataDir;
    private final Supplier<Map<String, Object>> configuration;
    private final Diagnostics diagnostics;
    private final Dcs dcs;

    /** @param configuration returns the current local configuration, which names certificate files */
    public NodeChecks(
            NodeName name,
            Path dataDir,
            Supplier<Map<String, Object>> configuration,
            Diagnostics diagnostics,
            Dcs dcs) {
        this.name = name;
        this.dataDir = dataDir;
        this.configuration = configuration;
        this.diagnostics = diagnostics;
        this.dcs = dcs;
    }

    NodeReport run(Optional<Cycle> cycle, Instant now) throws InterruptedException {
        List<Finding> findings = new ArrayList<>();
        List<Dcs.Server> servers = dcs.servers(TIMEOUT);
        findings.addAll(dcsServers(servers));
        cycle.ifPresent(last -> findings.addAll(witnesses(servers, last.cluster(), now)));
        cycle.flatMap(this::hangingDisk).ifPresent(findings::add);
        disk(findings);
        Set<Path> certificates =
                new TreeSet<>(certificateFiles(configuration.get()).toList());
        Optional<PostgresView> running = cycle.map(last -> last.node().postgres())
                .filter(postgres -> postgres.process() == PostgresView.Process.RUNNING);
        Optional<String> version = Optional.empty();
        Set<Fact> facts = EnumSet.noneOf(Fact.class);
        Map<String, Long> lagging = cycle.map(NodeChecks::lagging).orElse(Map.of());
        lagging.forEach((standby, bytes) -> findings.add(warning(
                Check.LAG,
                "%s has not received %s of WAL from %s".formatted(standby, size(bytes), name),
                "Check its disk and the network")));
        if (running.isPresent()) {
            findings.addAll(slots(name, running.get()));
            findings.addAll(disconnected(cycle.get()));
            try {
                Diagnostics.Server server = diagnostics.server(TIMEOUT);
                version = Optional.of(server.version());
                server.certificate().map(dataDir::resolve).ifPresent(certificates::add);
                archive(name, server).ifPresent(findings::add);
                replay(name, cycle.get(), server.delaysReplay()).ifPresent(findings::add);
                server.untrustedPlugins()
                        .ifPresent(plugins -> findings.add(warning(
                                Check.SLOT,
                                "Logical slots on %s cannot be read, because it does not trust their output plug-ins"
                                        .formatted(name),
                                "Add %s to output_plugin_libraries".formatted(plugins))));
                if (server.lowersSynchronousCommit()) {
                    facts.add(Fact.LOWERS_SYNCHRONOUS_COMMIT);
                }
            } catch (PostgresException e) {
                findings.add(warning(
                        Check.LOGIN,
                        "The agent of %s cannot query PostgreSQL: %s".formatted(name, e.getMessage()),
                        "Check postgresql.authentication.superuser, pg_hba.conf and the number of connections"));
            }
        }
        certificates.forEach(file -> certificate(name, file, now).ifPresent(findings::add));
        boolean guarded =
                cycle.filter(last -> last.node().guard().allowsLeading()).isPresent();
        if (running.isPresent() && !guarded) {
            findings.add(warning(
                    Check.AGENT,
                    name + " cannot become the leader, because its guard or watchdog does not work",
                    "Read its log"));
        }
        long serving = servers.stream().filter(Dcs.Server::serving).count();
        boolean hostsOne = servers.stream().anyMatch(server -> server.embedded() && server.serving());
        if (hostsOne && serving - 1 <= servers.size() / 2) {
            facts.add(Fact.HOLDS_DCS_MAJORITY);
        }
        Optional<String> obstacle = running.flatMap(postgres -> postgres.sync().obstacle());
        obstacle.ifPresent(why -> findings.add(warning(
                Check.FAILOVER,
                name + " cannot be promoted, because it is " + why,
                "Correct postgresql.auto.conf there")));
        if (running.isEmpty() || !guarded || obstacle.isPresent()) {
            facts.add(Fact.CANNOT_LEAD);
        }
        return new NodeReport(findings, version, facts, List.copyOf(lagging.keySet()));
    }

    /** The text does not name this node, so that the same finding from several members is shown once. */
    static List<Finding> dcsServers(List<Dcs.Server> servers) {
        long spare = servers.stream().filter(Dcs.Server::serving).count() - (servers.size() / 2 + 1);
        return servers.stream()
                .filter(server -> !server.serving())
                .map(server -> warning(
                        Check.DCS_SERVER,
                        "The DCS server %s is down or has no quorum%s"
                                .formatted(
                                        server.address(),
                                        spare == 0 ? ", and the DCS would not survive another failure" : ""),
                        "Start it, or the agent that contains it, and check the network"))
                .toList();
    }

    /** A witness has no REST API, so the others check the certificate that its DCS server presents. */
    private List<Finding> witnesses(List<Dcs.Server> servers, ClusterView cluster, Instant now) {
        return servers.stream()
                .filter(server -> !server.embedded())
                .flatMap(server -> server.certificate().stream())
                .filter(certificate -> Renewal.hasFailed(certificate, now))
                .flatMap(certificate -> Stream.of(
                                certificate.getSubjectX500Principal().getName().replaceFirst("^CN=", ""))
                        .filter(node -> cluster.members().stream()
                                .noneMatch(member -> member.name().value().equals(node)))
                        .map(node -> notRenewed("of " + node, certificate, now, "on a database node, and then there")))
                .toList();
    }

    private static Finding notRenewed(String which, X509Certificate certificate, Instant now, String where) {
        Instant expiry = certificate.getNotAfter().toInstant();
        return new Finding(
                Check.CERTIFICATE,
                Duration.between(now, expiry).toDays() < CERTIFICATE_CRITICAL_DAYS,
                "The certificate %s was not renewed automatically, and %s at %s"
                        .formatted(which, expiry.isBefore(now) ? "expired" : "expires", expiry),
                "Run 'regent renew' %s. 'systemctl status pgregent-renew.timer pgregent-renew' shows the cause"
                        .formatted(where));
    }

    private Optional<Finding> hangingDisk(Cycle cycle) {
        return cycle.decision()
                .memory()
                .leader()
                .stuckFor(new Now(cycle.atNanos(), cycle.wall(), 0))
                .map(
                        time -> new Finding(
                                Check.DISK,
                                true,
                                "The primary %s cannot write WAL, so no transaction commits".formatted(name),
                                "Check its volume. A standby takes over after primary_start_timeout; 'regentctl failover' does not wait"));
    }

    private void disk(List<Finding> findings) {
        Set<Long> seen = new HashSet<>();
        for (Path directory : List.of(dataDir, dataDir.resolve("pg_wal"))) {
            try {
                DiskSpace space = DiskSpace.of(directory);
                if (Files.exists(directory) && seen.add(space.device())) {
                    disk(name, directory, space.used(), space.usable()).ifPresent(findings::add);
                }
            } catch (IOException e) {
                findings.add(warning(
                        Check.DISK,
                        "%s cannot read the free space of %s: %s".formatted(name, directory, e),
                        "Check the file system"));
            }
        }
    }

    /** Computes the percentage as df does, without the blocks that are reserved for root. */
    static Optional<Finding> disk(NodeName name, Path directory, long used, long free) {
        long percent = 100 * free / Math.max(1, used + free);
        return used + free == 0 || percent >= DISK_WARNING_PERCENT
                ? Optional.empty()
                : Optional.of(new Finding(
                        Check.DISK,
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
            if (slot.lost()) {
                findings.add(warning(
                        Check.SLOT,
                        "The replication slot %s on %s has lost its WAL".formatted(slot.name(), name),
                        "Drop the slot, and initialize its consumer again"));
            } else if (retained > (unused ? UNUSED_SLOT_BYTES : SLOT_BYTES)) {
                findings.add(
                        warning(
                                Check.SLOT,
                                "The %sreplication slot %s on %s retains %s of WAL"
                                        .formatted(unused ? "inactive " : "", slot.name(), name, size(retained)),
                                "Let its consumer catch up, or drop the slot and remove it from 'slots' with 'regentctl edit-config'"));
            }
        }
        return findings;
    }

    static Optional<Finding> archive(NodeName name, Diagnostics.Server server) {
        return server.archiveFails() || server.archiveDelay().compareTo(ARCHIVE_DELAY_MAX) > 0
                ? Optional.of(warning(
                        Check.ARCHIVE,
                        "WAL archiving on %s %s; the oldest file has waited for %d s"
                                .formatted(
                                        name,
                                        server.archiveFails() ? "fails" : "is behind",
                                        server.archiveDelay().toSeconds()),
                        "Read PostgreSQL's log and repair archive_command, before pg_wal fills the disk"))
                : Optional.empty();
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
        return cycle.cluster().members().stream()
                .filter(member -> cycle.cluster().isLeader(name)
                        && postgres.probe() == PostgresView.Probe.ANSWERED
                        && !member.name().equals(name)
                        && member.tags().replicateFrom().isEmpty()
                        && member.replicationState().equals(Optional.of("streaming"))
                        && postgres.replicas().stream().noneMatch(standby -> standby.applicationName()
                                .equals(member.name().value())))
                .map(member -> warning(
                        Check.REPLICATION,
                        "%s does not stream WAL: it has no connection to %s".formatted(member.name(), name),
                        "Check its WAL receiver and the network, or run 'regentctl restart CLUSTER %s'"
                                .formatted(member.name())))
                .toList();
    }

    private static long lagLimit(Cycle cycle) {
        return Math.max(LAG_MIN, cycle.settings().maximumLagOnFailover());
    }

    static Optional<Finding> replay(NodeName name, Cycle cycle, boolean delaysReplay) {
        PostgresView.Wal wal = cycle.node().postgres().wal();
        if (wal.replayPaused()) {
            return Optional.of(warning(
                    Check.LAG,
                    "WAL replay is paused on " + name,
                    wal.insufficientSettings().isPresent()
                            ? "Restart it, so that its limits match the primary's"
                            : "Run SELECT pg_wal_replay_resume() there"));
        }
        return wal.replayed()
                .flatMap(replayed -> wal.position().map(replayed::behind))
                .filter(bytes -> bytes > lagLimit(cycle) && !delaysReplay)
                .map(bytes -> warning(
                        Check.LAG,
                        "%s has not replayed %s of WAL".formatted(name, size(bytes)),
                        "Check its disk, and look for long queries that conflict with recovery"));
    }

    /** Returns the certificate files of all sections. Some DCS sections also accept other values under these keys. */
    private static Stream<Path> certificateFiles(Map<?, ?> section) {
        return section.entrySet().stream()
                .flatMap(entry -> entry.getValue() instanceof Map<?, ?> nested
                        ? certificateFiles(nested)
                        : entry.getValue() instanceof String file
                                        && CERTIFICATE_KEYS.contains(String.valueOf(entry.getKey()))
                                ? Stream.of(Path.of(file)).filter(Files::isRegularFile)
                                : Stream.empty());
    }

    /** Checks the first certificate of a chain, or the latest one of a file of CAs, which may keep expired ones. */
    static Optional<Finding> certificate(NodeName name, Path file, Instant now) {
        try {
            List<X509Certificate> all = PemFile.read(file).certificates();
            if (Renewal.hasFailed(all.get(0), now)) {
                return Optional.of(notRenewed(file + " on " + name, all.get(0), now, "there"));
            }
            Instant expiry = all.stream()
                    .limit(all.get(0).getBasicConstraints() < 0 ? 1 : all.size())
                    .map(certificate -> certificate.getNotAfter().toInstant())
                    .max(Comparator.naturalOrder())
                    .orElseThrow();
            long days = Duration.between(now, expiry).toDays();
            return days >= CERTIFICATE_WARNING_DAYS
                    ? Optional.empty()
                    : Optional.of(
                            new Finding(
                                    Check.CERTIFICATE,
                                    days < CERTIFICATE_CRITICAL_DAYS,
                                    "The certificate %s on %s %s at %s"
                                            .formatted(
                                                    file, name, expiry.isBefore(now) ? "expired" : "expires", expiry),
                                    "Replace it and run 'regentctl reload', or if it is the CA of 'regent init', run 'regent rotate'"));
        } catch (IOException e) {
            return Optional.of(warning(
                    Check.CERTIFICATE,
                    "%s cannot check a certificate: %s".formatted(name, e.getMessage()),
                    "Replace the file"));
        }
    }
}

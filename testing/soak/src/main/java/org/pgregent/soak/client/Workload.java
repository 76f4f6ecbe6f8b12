package org.pgregent.soak.client;

import java.io.IOException;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.pgregent.soak.check.Commit;
import org.pgregent.soak.check.History;
import org.pgregent.soak.check.Ledger;
import org.pgregent.soak.check.OnePrimary;
import org.pgregent.soak.check.Period;
import org.pgregent.soak.check.Violation;

/** The application's tables and its writers. Thread-safe. */
public final class Workload implements AutoCloseable {

    /** The name of the application's user and database. */
    public static final String NAME = "app";

    /** Selects all row IDs as one space-separated string, for {@link #parseRows}. */
    public static final String ROWS = "SELECT string_agg(id::text, chr(32)) FROM ledger";

    private static final String AS_PROBE = "&options="
            + URLEncoder.encode("-c synchronous_commit=local -c search_path=probe,public", StandardCharsets.UTF_8);

    /** Long timeouts, so that a check does not fail on a busy machine. They override earlier values in the URL. */
    private static final String PATIENTLY = "&connectTimeout=120&socketTimeout=120&sslResponseTimeout=120000";

    private static final Duration COMMIT_TIMEOUT = Duration.ofMinutes(3);

    private final Ledger ledger = new Ledger();
    private final Ledger probes = new Ledger();
    private final String password = UUID.randomUUID().toString();
    private final Map<String, Writer> writers = new ConcurrentHashMap<>();
    private final AtomicInteger lastMarker = new AtomicInteger();
    private final Consumer<String> log;
    private final Path caFile;

    /** @param caFile the file with the trusted CAs, which replaces "ca.crt" in the connection URLs */
    public Workload(Path caFile, Consumer<String> log) {
        this.caFile = caFile;
        this.log = log;
    }

    /** Returns the script for psql with which a superuser creates the application's database. */
    public String schema() {
        return """
                CREATE USER app PASSWORD '%s';
                CREATE DATABASE app OWNER app;
                \\connect app
                SET ROLE app;
                CREATE TABLE ledger (id int PRIMARY KEY);
                CREATE SCHEMA probe CREATE TABLE ledger (id int PRIMARY KEY);
                CREATE TABLE marker AS SELECT 0 AS number;
                """.formatted(password);
    }

    public Ledger ledger() {
        return ledger;
    }

    public String password() {
        return password;
    }

    /** Returns the URL of one server or pooler, for the PostgreSQL driver. */
    public static String url(String address, int port) {
        return "jdbc:postgresql://%s:%d/%s?sslmode=verify-ca&sslrootcert=ca.crt&connectTimeout=2&socketTimeout=10"
                .formatted(address, port, NAME);
    }

    /** Replaces the clients' CA file, as an operator would while the application runs. */
    public void trust(String certificates) throws IOException {
        Path draft = Files.writeString(caFile.resolveSibling("ca.new"), certificates);
        Files.move(draft, caFile, StandardCopyOption.ATOMIC_MOVE);
    }

    /** Starts a client that writes whenever the URL leads to a primary. */
    public void startWriter(String name, String url) {
        writers.computeIfAbsent(name, any -> new Writer(name, () -> connect(url), ledger, log).start());
    }

    /**
     * Starts two clients that write directly to the node: a normal one, and a "probe" whose commits wait for no
     * standby. The probe's commits may be lost, but they reveal a former primary that is cut off and still running.
     */
    public void startWritersOf(String node, String address) {
        String url = url(address, 5432);
        startWriter(node, url);
        writers.put(node + " probe", new Writer(node, () -> connect(url + AS_PROBE), probes, line -> {}).start());
    }

    /** @param thaws see {@link OnePrimary#check} */
    public void checkOnePrimary(List<Period> thaws) {
        List<Commit> all = new ArrayList<>(probes.commits());
        if (all.isEmpty()) {
            throw new IllegalStateException("cannot check for two primaries: no probe client has committed a row");
        }
        all.addAll(ledger.commits());
        all.sort(Comparator.comparing(Commit::acknowledged));
        OnePrimary.check(all, thaws);
    }

    public void stopWriter(String name) {
        Optional.ofNullable(writers.remove(name)).ifPresent(Writer::stop);
    }

    public Optional<Writer> writer(String name) {
        return Optional.ofNullable(writers.get(name));
    }

    private Connection connect(String url) throws SQLException {
        return DriverManager.getConnection(url.replace("=ca.crt", "=" + caFile), NAME, password);
    }

    /** Waits for a commit that was sent after this call. */
    public Commit awaitCommit() throws InterruptedException {
        return awaitCommit("any client", commit -> true);
    }

    public Commit awaitCommitOf(String writer) throws InterruptedException {
        return awaitCommit(
                "the client '" + writer + "'", commit -> commit.client().equals(writer));
    }

    private Commit awaitCommit(String whose, Predicate<Commit> wanted) throws InterruptedException {
        Instant began = Instant.now();
        while (Instant.now().isBefore(began.plus(COMMIT_TIMEOUT))) {
            Thread.sleep(200);
            for (Commit commit : ledger.commits()) {
                if (commit.sent().isAfter(began) && wanted.test(commit)) {
                    return commit;
                }
            }
        }
        throw new Violation("There has been no commit of " + whose + " since " + began);
    }

    /**
     * Writes a new marker into the database before a restore. The returned predicate selects later commits that did not
     * see this marker, and so were made on the restored data.
     */
    public Predicate<Commit> markData() throws SQLException, InterruptedException {
        int marker = lastMarker.incrementAndGet();
        try (Connection connection = connect(url(awaitCommit().server().address(), 5432) + PATIENTLY);
                Statement statement = connection.createStatement()) {
            statement.execute("UPDATE marker SET number = " + marker);
        }
        Instant marked = Instant.now();
        return commit -> commit.sent().isAfter(marked) && commit.marker() != marker;
    }

    /** Throws unless the primary or standby at this address has exactly the rows of the current history. */
    public void checkRows(String address) throws SQLException, InterruptedException {
        Commit latest = awaitCommit();
        BitSet rows = rowsAfter(latest, address);
        ledger.check("The server at " + address, rows, new History.Cut(ledger.current(), latest.sent(), Instant.now()));
    }

    /** Throws unless the standby has the primary's rows, including those whose commits were never acknowledged. */
    public void checkSameRows(String primary, String standby) throws SQLException, InterruptedException {
        BitSet before = rows(primary);
        BitSet copy = rowsAfter(awaitCommit(), standby);
        BitSet after = rowsAfter(awaitCommit(), primary);
        before.andNot(copy);
        copy.andNot(after);
        if (!before.isEmpty() || !copy.isEmpty()) {
            throw new Violation("Unlike its primary, %s lacks the rows %s and has %s".formatted(standby, before, copy));
        }
    }

    private BitSet rowsAfter(Commit latest, String address) throws SQLException, InterruptedException {
        BitSet rows = rows(address);
        while (!rows.get(latest.row()) && Instant.now().isBefore(latest.sent().plus(COMMIT_TIMEOUT))) {
            Thread.sleep(500);
            rows = rows(address);
        }
        if (!rows.get(latest.row())) {
            throw new Violation("The server at " + address + " has not received " + latest);
        }
        return rows;
    }

    private BitSet rows(String address) throws SQLException {
        try (Connection connection = connect(url(address, 5432) + PATIENTLY);
                Statement statement = connection.createStatement();
                ResultSet result = statement.executeQuery(ROWS)) {
            result.next();
            return parseRows(Objects.toString(result.getString(1), ""));
        }
    }

    public static BitSet parseRows(String text) {
        BitSet rows = new BitSet();
        if (!text.isBlank()) {
            Stream.of(text.strip().split(" ")).mapToInt(Integer::parseInt).forEach(rows::set);
        }
        return rows;
    }

    @Override
    public void close() {
        writers.values().forEach(Writer::stop);
    }
}

package org.pgregent.operations.generation;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.pg.process.Commands;
import org.pgregent.pg.process.Programs;
import org.slf4j.LoggerFactory;

/**
 * Finds the functions and domains of ordinary users. PostgreSQL can run their code as the superuser who restores the
 * schema. A user can create one at any time, so only a dump or a stopped server proves that there is none.
 */
final class UntrustedCode {
    static final String OWNERS = "SELECT rolname FROM pg_roles WHERE NOT rolsuper AND oid IN"
            + " (SELECT proowner FROM pg_proc UNION SELECT typowner FROM pg_type WHERE typtype = 'd')";

    private static final Duration TIMEOUT = Duration.ofMinutes(1);
    private static final Pattern HEADING = Pattern.compile("(?s)-- Name: .*; Type: (FUNCTION|PROCEDURE|DOMAIN); .*");
    private static final Pattern VALUE = Pattern.compile("\t 1: value = \"(\\p{XDigit}+)\"");

    /** Lists the database names in hexadecimal, because users choose them and they may contain any character. */
    private static final String DATABASES =
            "SELECT encode(namesend(datname), 'hex') AS value FROM pg_database WHERE datallowconn";

    private UntrustedCode() {}

    /**
     * Throws if the dump has a function, procedure or domain that no superuser owns. The owner is read from pg_dump's
     * comment above each object. An object name that imitates such a comment can cause a false alarm, but cannot hide
     * the object.
     */
    static void requireNoneInDump(Path dump, List<String> superusers) throws PostgresException, IOException {
        try (Stream<String> lines = Files.lines(dump, StandardCharsets.ISO_8859_1)) {
            boolean superusersOwnAll = lines.filter(HEADING.asMatchPredicate())
                    .map(line -> line.replaceFirst("(?s).*?; Owner: ", ""))
                    .allMatch(superusers::contains);
            if (!superusersOwnAll) {
                throw found();
            }
        }
    }

    /**
     * Throws if an ordinary user owns a function or a domain. To find out, it opens each database of the stopped server
     * in single-user mode. Blocks.
     */
    static void requireNoneInData(Programs programs, Path data, List<String> options)
            throws PostgresException, InterruptedException {
        List<String> server = new ArrayList<>(List.of(
                programs.find("postgres").toString(),
                "--single",
                "-D",
                data.toString(),
                "--exit_on_error=on",
                "--search_path=pg_catalog",
                "--client_encoding=SQL_ASCII",
                "--shared_buffers=16MB",
                "--huge_pages=off",
                "--jit=off"));
        server.addAll(options);
        Deque<String> pending =
                new ArrayDeque<>(List.of(HexFormat.of().formatHex("template1".getBytes(StandardCharsets.US_ASCII))));
        Set<String> known = new HashSet<>(pending);
        while (!pending.isEmpty()) {
            // The query lists all databases, but only if the current one has no untrusted code. Missing output thus
            // fails the check instead of passing it.
            List<String> databases = query(server, pending.remove(), DATABASES + " AND NOT EXISTS (" + OWNERS + ")");
            if (databases.isEmpty()) {
                throw found();
            }
            for (String database : databases) {
                if (known.add(database)) {
                    pending.add(database);
                }
            }
        }
    }

    private static List<String> query(List<String> server, String database, String sql)
            throws PostgresException, InterruptedException {
        StringBuilder octal = new StringBuilder();
        for (byte each : HexFormat.of().parseHex(database)) {
            octal.append("\\%03o".formatted(each));
        }
        // Java cannot pass arbitrary bytes as an argument, so printf builds the database name from octal escapes. The
        // appended dot keeps the shell from removing a final newline of the name.
        List<String> command = new ArrayList<>(
                List.of("sh", "-c", "name=$(printf \"$0.\") && exec \"$@\" -- \"${name%.}\"", octal.toString()));
        command.addAll(server);
        List<String> values = new ArrayList<>();
        Commands.Result result = runToItsEnd(command, sql + "\n", line -> {
            Matcher value = VALUE.matcher(line);
            if (value.lookingAt()) {
                values.add(value.group(1));
            }
        });
        if (!result.isSuccess()) {
            // The output is only logged, because it can name databases and the exception's text goes to the DCS.
            LoggerFactory.getLogger(UntrustedCode.class)
                    .warn("PostgreSQL has failed in single-user mode: {}", result.outputTail());
            throw new PostgresException("cannot check whether ordinary users own functions or domains:"
                    + " read the agent's log, or add --trust-schema");
        }
        return values;
    }

    /**
     * Defers an interrupt until the server has exited, which it does at the end of its input. An interrupt would kill
     * the server, and crash recovery would then empty the unlogged tables.
     */
    private static Commands.Result runToItsEnd(List<String> command, String input, Consumer<String> onLine)
            throws PostgresException, InterruptedException {
        FutureTask<Commands.Result> run =
                new FutureTask<>(() -> Commands.run(command, Commands.C_LOCALE, input, Deadline.in(TIMEOUT), onLine));
        CompletableFuture.runAsync(run, work -> new Thread(work, "single-user server").start())
                .join();
        if (Thread.interrupted()) {
            throw new InterruptedException("looking for the code of ordinary users");
        }
        try {
            return run.get();
        } catch (ExecutionException e) {
            throw new PostgresException("PostgreSQL did not finish the schema check in single-user mode", e);
        }
    }

    private static PostgresException found() {
        return new PostgresException("an ordinary user has just created a function or a domain,"
                + " whose code would run as a superuser: repeat this command to see which user");
    }
}

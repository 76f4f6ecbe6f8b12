package org.pgregent.pg.config;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.AtomicFiles;
import org.pgregent.pg.process.DataDirectory;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Rejects new sessions of all users except the agents' own by prepending rules to pg_hba.conf. Physical replication is
 * not affected. The rules are in the file only while the server loads it, because pg_basebackup and pg_rewind would
 * copy them to other nodes.
 */
public final class ClientGate {

    private static final Logger LOG = LoggerFactory.getLogger(ClientGate.class);
    private static final String BEGIN = "# pgregent: clients are refused until a synchronous standby has caught up\n";
    private static final String END =
            "local all all reject\nhost all all all reject\n# pgregent: the rules for clients follow\n";
    private static final String FIELD = "(?:\"[^\"]*+\"|,\\s*+|[^\\s\",#]++)++";
    private static final Pattern RULE =
            Pattern.compile("(\\s*(?:local|host\\w*)\\s+" + FIELD + "\\s+)(" + FIELD + ")(.*)");

    private static final Pattern INDIRECT = Pattern.compile("(^|,)\\s*([+@]|\"?/)");

    private final PgConfigFiles files;
    private final PgPass passwords;

    public ClientGate(PgConfigFiles files, PgPass passwords) {
        this.files = files;
        this.passwords = passwords;
    }

    public interface ReloadAction {
        void run() throws PostgresException, InterruptedException;
    }

    /**
     * Runs an action that starts or reloads PostgreSQL. If {@code closed}, adds rules that reject clients to
     * pg_hba.conf for the duration of the action. First removes any such rules that a killed agent left behind.
     */
    public void around(boolean closed, ReloadAction action) throws PostgresException, InterruptedException {
        write(closed);
        try {
            action.run();
        } finally {
            if (closed) {
                write(false);
            }
        }
    }

    private void write(boolean closed) throws PostgresException {
        Optional<Path> named = files.value("hba_file").map(Path::of).filter(Files::isReadable);
        if (named.isEmpty()) {
            return;
        }
        try {
            Path file = named.get().toRealPath();
            // ISO-8859-1 preserves all bytes, whatever the file's real encoding is.
            String rules = withoutGate(Files.readString(file, StandardCharsets.ISO_8859_1));
            if (closed && !(Files.isWritable(file) && Files.isWritable(file.getParent()) && canAnalyze(rules))) {
                LOG.warn(
                        "synchronous_mode_strict: cannot block clients in {} (the file is read-only,"
                                + " or uses groups, patterns or includes). Until a standby has caught up, clients"
                                + " that bypass the /primary health check may read rows that a failover would lose",
                        file);
                return;
            }
            String text = closed ? gate(rules, ownUsers()) + rules : rules;
            AtomicFiles.write(file, text.getBytes(StandardCharsets.ISO_8859_1), Files.getPosixFilePermissions(file));
        } catch (IOException e) {
            throw new PostgresException("cannot change " + named.get() + ": " + DataDirectory.reason(e), e);
        }
    }

    /**
     * Returns the superuser and the replication and rewind users, which may connect while clients are rejected. A
     * former primary needs these logins for pg_rewind or a reinit, and it may be the only available standby.
     */
    private List<String> ownUsers() {
        PgConfig.Authentication users = passwords.users();
        return Stream.of(users.superuser(), users.replication(), users.rewind())
                .map(user -> new String(user.username().getBytes(StandardCharsets.UTF_8), StandardCharsets.ISO_8859_1))
                .toList();
    }

    static String withoutGate(String text) {
        return text.startsWith(BEGIN) && text.contains(END) ? text.substring(text.indexOf(END) + END.length()) : text;
    }

    /** Returns pg_hba.conf lines that admit only {@code users}: the given rules limited to them, then rejects. */
    static String gate(String rules, List<String> users) {
        StringBuilder gate = new StringBuilder(BEGIN);
        for (String line : rules.replaceAll("\\\\\\r?\\n", "").lines().toList()) {
            Matcher rule = RULE.matcher(line);
            if (rule.matches()) {
                String narrowed = narrowed(rule.group(2), users);
                gate.append(narrowed.isEmpty() ? "" : rule.group(1) + narrowed + rule.group(3) + "\n");
            }
        }
        return gate.append(END).toString();
    }

    /** Whether each pg_hba.conf rule names its users directly, without groups, regular expressions or includes. */
    static boolean canAnalyze(String rules) {
        return rules.replaceAll("\\\\\\r?\\n", "")
                .lines()
                .filter(line -> !line.isBlank() && !line.strip().startsWith("#"))
                .map(RULE::matcher)
                .allMatch(rule ->
                        rule.matches() && !INDIRECT.matcher(rule.group(2)).find());
    }

    private static String narrowed(String field, List<String> users) {
        List<String> listed = List.of(field.split(",\\s*"));

        return users.stream()
                .filter(user -> listed.contains("all") || listed.contains(user) || listed.contains('"' + user + '"'))
                .map(user -> '"' + user.replace("\"", "\"\"") + '"')
                .collect(Collectors.joining(","));
    }
}

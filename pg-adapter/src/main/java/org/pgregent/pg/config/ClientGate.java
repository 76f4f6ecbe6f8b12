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
import org.pgregent.pg.process.AtomicFiles;
import org.pgregent.pg.process.DataFolder;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Refuses new sessions of all users but the agents' own, by lines in front of pg_hba.conf; physical replication goes on. The lines are
 * in the file only while the server reads it, because pg_basebackup and pg_rewind would carry them to other nodes.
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

    /** Something after which the server has read pg_hba.conf. */
    public interface Reading {
        void run() throws PostgresException, InterruptedException;
    }

    /** Also removes the lines that a killed agent left. */
    public void around(boolean closed, Reading reading) throws PostgresException, InterruptedException {
        write(closed);
        try {
            reading.run();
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
            // An encoding in which all bytes pass unchanged.
            String rules = withoutGate(Files.readString(file, StandardCharsets.ISO_8859_1));
            if (closed && !(Files.isWritable(file) && Files.isWritable(file.getParent()) && isUnderstood(rules))) {
                LOG.warn(
                        "synchronous_mode_strict: {} is read-only, or has groups, patterns or includes; so only /primary keeps clients away until a standby has caught up",
                        file);
                return;
            }
            String text = closed ? gate(rules, ownUsers()) + rules : rules;
            AtomicFiles.write(file, text.getBytes(StandardCharsets.ISO_8859_1), Files.getPosixFilePermissions(file));
        } catch (IOException e) {
            throw new PostgresException("cannot change " + named.get() + ": " + DataFolder.reason(e), e);
        }
    }

    /** A former primary may be the only standby there is, and it needs pg_rewind or a new copy first. */
    private List<String> ownUsers() {
        PgConfig.Authentication users = passwords.users();
        return Stream.of(users.superuser(), users.replication(), users.rewind())
                .map(user -> new String(user.username().getBytes(StandardCharsets.UTF_8), StandardCharsets.ISO_8859_1))
                .toList();
    }

    static String withoutGate(String text) {
        return text.startsWith(BEGIN) && text.contains(END) ? text.substring(text.indexOf(END) + END.length()) : text;
    }

    /** Each rule again, for these users only, so that they log in as always. Then all others are rejected. */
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

    /** With groups, patterns and other files it is not known which rules are for the agents' users. */
    static boolean isUnderstood(String rules) {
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

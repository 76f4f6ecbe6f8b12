package org.pgregent.jdbc;

import java.util.HashSet;
import java.util.Locale;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The effects of a statement, as far as its text shows. The text is not parsed, so words in literals and comments
 * also match. A false match costs an additional query, or reports a rolled back transaction as in doubt.
 *
 * @param mayCommit whether it may contain a command that commits
 * @param mayChangeSession whether it may create or remove state that outlasts the transaction
 * @param customSettings the custom parameters, such as {@code app.tenant}, that it may set; {@code pg_settings} does
 *     not list these
 * @param setsUnknownSetting whether it calls {@code set_config} for the session with a name that is not a literal
 */
record Sql(
        boolean mayCommit,
        boolean isRollback,
        boolean mayChangeSession,
        Set<String> customSettings,
        boolean setsUnknownSetting) {

    static final Sql NONE = new Sql(false, false, false, Set.of(), false);

    /** A command begins at the start of the text, or after a semicolon or a comment. */
    private static final String START = "(?:^|;|\\*/|--[^\\n\\r]*+)\\s*+";

    /** A command that follows a rollback in the same text runs in an implicit transaction, which commits. */
    private static final Pattern COMMIT = Pattern.compile(
            START + "(?:(?:commit|end|prepare\\s+transaction)\\b|(?:rollback|abort)\\b[^;]*+;[\\s;]*+\\S)");

    private static final Pattern ROLLBACK =
            Pattern.compile("\\s*(?:rollback|abort)(?:\\s+(?:work|transaction))?[\\s;]*");
    private static final Pattern SESSION_COMMAND = Pattern.compile(START
            + "(?:set\\b(?!\\s+(?:local|transaction|constraints)\\b(?!\\.))"
            + "|(?:reset|discard|listen|unlisten|declare|close|prepare|deallocate|drop|do)\\b)"
            + "|(?:create|replace|into|local|global)\\s+temp(?:orary)?\\b|pg_temp\\b|advisory_(?:un)?lock");
    private static final Pattern SET_CUSTOM =
            Pattern.compile("\\bset\\s+(?:session\\s+)?([\\w\"$]++\\.[\\w.\"$]++)\\s*(?:=|to\\b)");

    /** Matches a call of set_config, unless its last argument restricts it to the transaction. */
    private static final Pattern SET_CONFIG = Pattern.compile(
            "set_config\"?\\s*\\((?!(?:[^(),]++|\\([^()]*+\\)|,(?!\\s*true\\s*\\)))*+,)\\s*(?:'([\\w.$]+)'(?:::text)?\\s*,)?");

    static Sql of(String sql) {
        String text = sql.toLowerCase(Locale.ROOT);
        boolean changes = SESSION_COMMAND.matcher(text).find();
        boolean unknown = false;
        Set<String> custom = new HashSet<>();
        if (changes) {
            SET_CUSTOM
                    .matcher(text)
                    .results()
                    .forEach(set -> custom.add(set.group(1).replace("\"", "")));
        }
        for (Matcher call = SET_CONFIG.matcher(text); call.find(); ) {
            String name = call.group(1);
            changes = true;
            unknown |= name == null;
            if (name != null && name.contains(".")) {
                custom.add(name);
            }
        }
        return new Sql(COMMIT.matcher(text).find(), ROLLBACK.matcher(text).matches(), changes, custom, unknown);
    }

    /** Combines the statements of a batch. */
    Sql and(Sql other) {
        Set<String> custom = new HashSet<>(customSettings);
        custom.addAll(other.customSettings);
        return new Sql(
                mayCommit || other.mayCommit || isRollback || other.isRollback,
                false,
                mayChangeSession || other.mayChangeSession,
                custom,
                setsUnknownSetting || other.setsUnknownSetting);
    }
}

package org.pgregent.operations.pooler;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * The primary's pg_hba.conf, translated for PgBouncer. PostgreSQL sees only the pooler's address, and PgBouncer skips
 * the lines that it does not understand, even those that reject. The translation never admits a client that PostgreSQL
 * would refuse.
 *
 * @param refused the numbers of the lines that PgBouncer cannot enforce
 */
record PoolerRules(String text, List<Integer> refused) {

    /**
     * The agent's own rules, which come first. "trust" is safe for the Unix socket, which is in a private directory.
     * Network clients may not use the aliases pgregent_auth and pgregent_probe, because they could thus bypass the
     * rules for the real database.
     */
    private static final String OWN = """
            local pgregent_probe pgregent_pooler trust
            host pgbouncer,pgregent_auth,pgregent_probe all 0.0.0.0/0 reject
            host pgbouncer,pgregent_auth,pgregent_probe all ::/0 reject
            host all pgbouncer,pgregent_pooler 0.0.0.0/0 reject
            host all pgbouncer,pgregent_pooler ::/0 reject
            """;

    private static final String SCRAM = "scram-sha-256";

    /** The pooler needs the password even for "trust", because it logs in to PostgreSQL from another address. */
    private static final Set<String> BY_PASSWORD = Set.of(SCRAM, "md5", "password", "trust");

    /**
     * Matches the user names that can be copied to PgBouncer's rules: printable ASCII, and neither a regular expression
     * (/) nor a group (+).
     */
    private static final Pattern USER = Pattern.compile("(?![/+])[ -~]{1,63}");

    /**
     * Matches the database names that can be copied to PgBouncer's rules. PgBouncer does not know the keywords samerole
     * and samegroup.
     */
    private static final Pattern DATABASE = Pattern.compile("(?!samerole$|samegroup$|/)[ -~]{1,63}");

    /**
     * A placeholder for roles whose names cannot be written in PgBouncer's rules. If their pg_hba.conf line does not
     * admit these roles, credentials() in pooler.sql refuses them instead.
     */
    private static final String UNNAMEABLE_ROLES = "+";

    private static final Pattern NETWORK = Pattern.compile("[0-9a-f.:]+ [0-9a-f.:]+");

    /** A row of the function pgregent_pooler.rules(). */
    record Rule(int line, String type, List<String> databases, List<String> users, String network, String method) {}

    static PoolerRules of(List<Rule> rules) {
        StringBuilder text = new StringBuilder(OWN);
        List<Integer> refused = new ArrayList<>();
        boolean needsScram = false;
        for (Rule rule : rules) {
            List<String> databases = rule.databases().stream()
                    .filter(name -> !name.equals("replication"))
                    .toList();
            if (databases.isEmpty() || rule.users().isEmpty() || rule.type().equals("hostgssenc")) {
                continue;
            }
            boolean admits = BY_PASSWORD.contains(rule.method());
            boolean isNetwork = NETWORK.matcher(rule.network()).matches();
            boolean knowsAddress = isNetwork || rule.network().equals("all");
            boolean exact = knowsAddress
                    && databases.stream().allMatch(DATABASE.asMatchPredicate())
                    && rule.users().stream().allMatch(USER.asMatchPredicate());
            boolean knowsMethod = admits || rule.method().equals("reject");
            if (!exact || !knowsMethod) {
                refused.add(rule.line());
            }
            // If a SCRAM line cannot be translated exactly, some of its clients fall through to later lines. Those
            // lines must then require SCRAM too.
            needsScram |= !exact && rule.method().equals(SCRAM);
            String method = admits ? passwordMethod(rule, needsScram) : "reject";
            String inDatabases = field(databases, DATABASE, Set.of("all", "sameuser"), admits);
            List<String> named = rule.users().stream()
                    .filter(name -> !name.equals(UNNAMEABLE_ROLES))
                    .toList();
            String users = field(named, USER, Set.of("all"), admits);
            boolean matchesNobody = inDatabases.isEmpty() || users.isEmpty();
            boolean admitsUnknownAddress = admits && !knowsAddress;
            if (matchesNobody || admitsUnknownAddress) {
                continue;
            }
            for (String network : isNetwork ? List.of(rule.network()) : List.of("0.0.0.0/0", "::/0")) {
                text.append(String.join(" ", rule.type().replace("nogssenc", ""), inDatabases, users, network, method))
                        .append('\n');
            }
        }
        return new PoolerRules(text.toString(), refused);
    }

    private static String passwordMethod(Rule rule, boolean needsScram) {
        return needsScram || rule.method().equals(SCRAM) ? SCRAM : "md5";
    }

    /** A name that cannot be translated matches nobody in a line that admits, and everybody in one that rejects. */
    private static String field(List<String> names, Pattern translatable, Set<String> keywords, boolean admits) {
        if (!admits && !names.stream().allMatch(translatable.asMatchPredicate())) {
            return "all";
        }
        return names.stream()
                .filter(translatable.asMatchPredicate())
                .map(name -> keywords.contains(name) ? name : '"' + name.replace("\"", "\"\"") + '"')
                .collect(Collectors.joining(","));
    }
}

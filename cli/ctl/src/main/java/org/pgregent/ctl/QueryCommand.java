package org.pgregent.ctl;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import org.pgregent.config.ClientConfig;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.client.MemberLookup;
import org.pgregent.ctl.client.Roles;
import org.pgregent.ctl.console.Format;
import org.pgregent.ctl.console.Listing;
import org.pgregent.ctl.console.RepeatOptions;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "query",
        description = {
            "Run SQL on a member, by default the leader.",
            "",
            "Without --username, connects as the superuser in the configuration file,"
                    + " or else as the operating system user."
        },
        footer = {
            "",
            "  regentctl query -c 'select now()'",
            "  regentctl query -r replica --format pretty -W -c 'select * from pg_stat_wal_receiver'"
        })
final class QueryCommand extends CtlCommand {

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> name = Optional.empty();

    @Option(names = "--format", paramLabel = "FORMAT", description = "The output format: ${COMPLETION-CANDIDATES}")
    private Format format = Format.tsv;

    @Option(
            names = {"-f", "--file"},
            paramLabel = "FILE",
            description = "Read the SQL from this file; - means standard input.")
    private Optional<String> file = Optional.empty();

    @Option(
            names = {"-c", "--command"},
            paramLabel = "SQL",
            description = "The SQL to run.")
    private Optional<String> command = Optional.empty();

    @Option(names = "--password", description = "Prompt for the password.")
    private boolean askPassword;

    @Option(
            names = {"-U", "--username"},
            paramLabel = "USER",
            description = "Connect as this user.")
    private Optional<String> username = Optional.empty();

    @Option(
            names = {"-d", "--dbname"},
            paramLabel = "DATABASE",
            description = "Connect to this database; postgres by default.")
    private String database = "postgres";

    @Option(
            names = {"-r", "--role"},
            paramLabel = "ROLE",
            description = "Run on a member with this role: ${COMPLETION-CANDIDATES}")
    private Optional<Roles> role = Optional.empty();

    @Option(
            names = {"-m", "--member"},
            paramLabel = "MEMBER",
            description = "Run on the member with this name.")
    private Optional<String> member = Optional.empty();

    @Option(
            names = "--delimiter",
            paramLabel = "TEXT",
            description = "The column separator for the tsv format; a tab by default.")
    private String delimiter = "\t";

    @Mixin
    private RepeatOptions repeat = new RepeatOptions();

    @Override
    int run() throws CtlException {
        if (role.isPresent() && member.isPresent()) {
            throw new CtlException("--role and --member are mutually exclusive options");
        }
        if (file.isPresent() && command.isPresent()) {
            throw new CtlException("--file and --command are mutually exclusive options");
        }
        if (file.isEmpty() && command.isEmpty()) {
            throw new CtlException("You need to specify either --command or --file");
        }
        String sql = command.isPresent() ? command.get() : text(file.get());
        Credentials credentials = credentials();
        repeat.run(terminal(), () -> {
            Optional<Member> chosen = MemberLookup.find(cluster(name).state(), role, member);
            Listing result = chosen.isPresent()
                    ? new QueryRunner(terminal(), credentials, database).run(chosen.get(), role, sql)
                    : QueryRunner.errorRow(terminal(), "No connection" + describeTarget() + " is available");
            String text = format == Format.tsv ? result.tsv(delimiter) : result.text(format, Optional.empty());
            if (!text.isEmpty()) {
                terminal().println(text);
            }
        });
        return 0;
    }

    private String describeTarget() {
        return member.map(each -> " to member " + each)
                .or(() -> role.map(each -> " to role '" + each + "'"))
                .orElse("");
    }

    private String text(String source) throws CtlException {
        if (source.equals("-")) {
            return terminal().readRemaining();
        }
        try {
            return Files.readString(Path.of(source));
        } catch (IOException e) {
            throw new CtlException(source + " cannot be read (" + e.getClass().getSimpleName()
                    + "): correct the path or its permissions");
        }
    }

    /**
     * The credentials for a query. Without a password, the JDBC driver looks for one, for example in ~/.pgpass.
     *
     * @param serverChecks the driver's properties that keep the password from an impostor
     */
    record Credentials(String user, Optional<String> password, Map<String, String> serverChecks) {
        @Override
        public String toString() {
            return user;
        }
    }

    private Credentials credentials() throws CtlException {
        ClientConfig config = connector().config();
        String superuser = "postgresql.authentication.superuser.";
        Optional<String> configured = config.text(superuser + "username");
        String user = username.or(() -> configured).orElse(System.getProperty("user.name", "postgres"));
        Optional<String> password = askPassword
                ? Optional.of(terminal().password("Password"))
                : configured
                        .filter(user::equals)
                        .flatMap(same -> config.text(superuser + "password"))
                        .or(() -> Optional.ofNullable(environment().get("PGPASSWORD")));
        Map<String, String> serverChecks = new HashMap<>();
        config.text(superuser + "sslmode")
                .filter(mode -> mode.matches("require|verify-.*"))
                .ifPresent(mode -> serverChecks.put("sslmode", mode));
        config.text(superuser + "sslrootcert").ifPresent(file -> serverChecks.put("sslrootcert", file));
        // Another user may need another authentication method, such as LDAP.
        configured
                .filter(user::equals)
                .flatMap(same -> config.text(superuser + "require_auth"))
                .filter(methods -> !methods.isEmpty())
                .ifPresent(methods -> serverChecks.put("requireAuth", methods));
        return new Credentials(user, password, serverChecks);
    }
}

package org.pgregent.launcher.ctl;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.pgregent.launcher.config.ClientConfig;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** SQL for a member. */
@Command(
        name = "query",
        description = {
            "Run SQL on a member's PostgreSQL: the leader's unless told otherwise.",
            "",
            "Without --username it connects as the superuser of the configuration, or as you."
        },
        footer = {
            "",
            "  regentctl query -c 'select now()'",
            "  regentctl query -r replica --format pretty -W -c 'select * from pg_stat_wal_receiver'"
        })
final class QueryCommand extends CtlCommand {

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> name = Optional.empty();

    @Option(names = "--format", paramLabel = "FORMAT", description = "${COMPLETION-CANDIDATES}")
    private Format format = Format.tsv;

    @Option(
            names = {"-f", "--file"},
            paramLabel = "FILE",
            description = "The SQL is in this file; - is the standard input.")
    private Optional<String> file = Optional.empty();

    @Option(
            names = {"-c", "--command"},
            paramLabel = "SQL",
            description = "The SQL.")
    private Optional<String> command = Optional.empty();

    @Option(names = "--password", description = "Ask for the password.")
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
            description = "On a member with this role: ${COMPLETION-CANDIDATES}")
    private Optional<Roles> role = Optional.empty();

    @Option(
            names = {"-m", "--member"},
            paramLabel = "MEMBER",
            description = "On this member.")
    private Optional<String> member = Optional.empty();

    @Option(names = "--delimiter", paramLabel = "TEXT", description = "Between the columns of tsv; a tab by default.")
    private String delimiter = "\t";

    @Mixin
    private Repeat repeat = new Repeat();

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
        Login login = login();
        repeat.run(terminal(), () -> {
            Optional<Member> chosen = Choice.one(cluster(name).state(), role, member);
            Listing answer = chosen.isPresent()
                    ? new Sql(terminal(), login, database).run(chosen.get(), role, sql)
                    : Sql.trouble(terminal(), "No connection" + wanted() + " is available");
            String text = format == Format.tsv ? answer.tsv(delimiter) : answer.text(format, Optional.empty());
            if (!text.isEmpty()) {
                terminal().say(text);
            }
        });
        return 0;
    }

    private String wanted() {
        return member.map(each -> " to member " + each)
                .or(() -> role.map(each -> " to role '" + each + "'"))
                .orElse("");
    }

    private String text(String source) throws CtlException {
        if (source.equals("-")) {
            return terminal().rest();
        }
        try {
            return Files.readString(Path.of(source));
        } catch (IOException e) {
            throw new CtlException(source + " cannot be read (" + e.getClass().getSimpleName()
                    + "): correct the path or its permissions");
        }
    }

    /** @param password empty: PGPASSWORD or ~/.pgpass, which the driver reads itself */
    record Login(String user, Optional<String> password) {
        /** Without the password. */
        @Override
        public String toString() {
            return user;
        }
    }

    private Login login() throws CtlException {
        ClientConfig config = links().config();
        String superuser = "postgresql.authentication.superuser.";
        Optional<String> configured = config.text(superuser + "username");
        String user = username.or(() -> configured).orElse(System.getProperty("user.name", "postgres"));
        Optional<String> password = askPassword
                ? Optional.of(terminal().password("Password"))
                : configured.filter(user::equals).flatMap(same -> config.text(superuser + "password"));
        return new Login(user, password);
    }
}

package org.pgregent.operations.pooler;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.AtomicFiles;
import org.pgregent.pg.config.PoolerSettings;

/** Writes the configuration of the included PgBouncer. Each method returns whether it has changed a file. */
record PoolerFiles(Path directory) {

    /** The short timeouts make PgBouncer give up a lost machine within the time of a failover. */
    private static final String MAIN = """
            ; Written by pgregent. To change it, run: regentctl edit-config -s pooler.parameters.NAME=VALUE
            %include databases.ini
            [pgbouncer]
            %include listen.ini
            %include tls.ini
            pool_mode = transaction
            auth_type = hba
            auth_hba_file = hba.conf
            auth_file = users.txt
            auth_user = pgregent_pooler
            auth_dbname = pgregent_auth
            listen_backlog = 1024
            log_stats = 0
            server_connect_timeout = 5
            server_login_retry = 0.2
            tcp_keepidle = 5
            tcp_keepintvl = 2
            """;

    /**
     * The settings that PgBouncer reads only when it starts. Many drivers send extra_float_digits. It is tracked rather
     * than ignored, because ignore_startup_parameters lets one packet freeze PgBouncer (CVE-2026-107349).
     */
    private static final String STARTUP = """
            listen_addr = %s
            listen_port = %s
            unix_socket_dir = %s
            track_extra_parameters = IntervalStyle, extra_float_digits
            """;

    private static final String STARTUP_FILE = "listen.ini";

    /** Without the timeouts, the sessions of a lost machine's pooler would keep their locks for many minutes. */
    private static final String DATABASES = """
            [databases]
            pgregent_auth = dbname='%s' pool_size=2 min_pool_size=1
            pgregent_probe = dbname='%1$s' pool_size=1
            * = connect_query='SET tcp_user_timeout = 30000; SET tcp_keepalives_idle = 10; SET tcp_keepalives_interval = 2'
            """;

    /** The local server's settings for TLS. Relative paths begin at the data directory. */
    static final String TLS_QUERY = """
            SELECT current_setting('ssl'), current_setting('ssl_cert_file'), current_setting('ssl_key_file'),
                   current_setting('ssl_min_protocol_version'), current_setting('ssl_ciphers')""";

    record Tls(boolean on, Path certificate, Path key, String oldestProtocol, String ciphers) {}

    Path databases() {
        return directory.resolve("databases.ini");
    }

    boolean has(String name) {
        return Files.exists(directory.resolve(name));
    }

    /** Returns whether PgBouncer was last started with the settings that {@link #writeStartup} would write now. */
    boolean isStartupCurrent(List<String> addresses, int port) throws IOException {
        return has(STARTUP_FILE)
                && Files.readString(directory.resolve(STARTUP_FILE)).equals(startup(addresses, port));
    }

    /** PgBouncer must not be running. */
    boolean writeStartup(List<String> addresses, int port) throws IOException {
        return write(STARTUP_FILE, startup(addresses, port));
    }

    private String startup(List<String> addresses, int port) {
        return STARTUP.formatted(String.join(",", addresses), port, directory);
    }

    /**
     * The aliases have pools of their own, so that neither clients nor a flood of logins can delay the script's probe.
     */
    boolean writeDatabases(Upstream leader, String database) throws IOException {
        String entries = DATABASES.formatted(database.replace("'", "''"));
        return write("databases.ini", DatabasesFile.pointedTo(entries, leader.host(), leader.port()));
    }

    /**
     * If pg_hba.conf has an error, PostgreSQL keeps its previous rules. The pooler does the same, but only while the
     * role memberships are unchanged.
     */
    boolean writeRules(PoolerAccount.Server primary) throws IOException, PostgresException {
        String header = "# memberships " + primary.memberships() + "\n";
        if (primary.rules().isPresent()) {
            return write("hba.conf", header + primary.rules().get().text());
        }
        boolean canKeepRules = has("hba.conf")
                && Files.readString(directory.resolve("hba.conf")).startsWith(header);
        if (!canKeepRules) {
            throw new PostgresException(
                    "the primary's pg_hba.conf has an error, which the view pg_hba_file_rules shows");
        }
        return false;
    }

    boolean writePassword(String password) throws IOException {
        return write("users.txt", "\"%s\" \"%s\"\n".formatted(PoolerAccount.ROLE, password));
    }

    /** As in PostgreSQL, it is the rules that decide whether a client must use TLS. */
    boolean writeTls(Tls tls) throws IOException {
        if (!tls.on()) {
            return write("tls.ini", "client_tls_sslmode = disable\n");
        }
        String protocols = tls.oldestProtocol().equals("TLSv1.3") ? "tlsv1.3" : "secure";
        String settings = "client_tls_sslmode = allow\nclient_tls_protocols = %s\nclient_tls_ciphers = %s\n"
                .formatted(protocols, tls.ciphers());
        String keyPair = file("client_tls_cert_file", tls.certificate()) + file("client_tls_key_file", tls.key());
        return write("tls.ini", settings + keyPair);
    }

    /** @param replication the libpq options with which the standbys verify the primary */
    boolean writeMain(PoolerSettings settings, Map<String, String> replication) throws IOException {
        StringBuilder text = new StringBuilder(
                MAIN + "server_tls_sslmode = " + replication.getOrDefault("sslmode", "prefer") + "\n");
        text.append("auth_query = " + AuthQuery.TEXT + "\n");
        String ca = replication.get("sslrootcert");
        if (ca != null && !ca.equals("system")) {
            text.append(file("server_tls_ca_file", Path.of(ca)));
        }
        settings.parameters().forEach((name, value) -> text.append(name + " = " + value + "\n"));
        return write("pgbouncer.ini", text.toString());
    }

    /** The comment changes when a certificate is renewed, which causes a reload. */
    private static String file(String setting, Path file) {
        return "; modified at " + file.toFile().lastModified() + "\n" + setting + " = " + file.toAbsolutePath() + "\n";
    }

    private boolean write(String name, String text) throws IOException {
        return AtomicFiles.write(directory.resolve(name), text, AtomicFiles.PRIVATE_FILE);
    }
}

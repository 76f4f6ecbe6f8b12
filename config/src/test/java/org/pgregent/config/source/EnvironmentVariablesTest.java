package org.pgregent.config.source;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.pgregent.config.schema.Document;
import org.pgregent.config.schema.Problem;
import org.pgregent.config.schema.Schema;

class EnvironmentVariablesTest {

    private static Object of(String variable, String value, String... path) {
        return EnvironmentVariables.applyTo(Document.EMPTY, Map.of("PATRONI_" + variable, value))
                .at(List.of(path))
                .orElseThrow();
    }

    @Test
    void listsAreYamlOrItemsWithCommas() {
        List<String> both = List.of("10.0.0.1:2379", "10.0.0.2:2379");
        assertThat(of("ETCD3_HOSTS", "'10.0.0.1:2379','10.0.0.2:2379'", "etcd3", "hosts"))
                .isEqualTo(both);
        assertThat(of("ETCD3_HOSTS", "['10.0.0.1:2379', '10.0.0.2:2379']", "etcd3", "hosts"))
                .isEqualTo(both);
        assertThat(of("ETCD_HOSTS", "10.0.0.1:2379,10.0.0.2:2379", "etcd", "hosts"))
                .isEqualTo(both);
        assertThat(of("ZOOKEEPER_HOSTS", "- '10.0.0.1:2379'\n- 10.0.0.2:2379", "zookeeper", "hosts"))
                .isEqualTo(both);
        assertThat(of("CONSUL_SERVICE_TAGS", "one,two", "consul", "service_tags"))
                .isEqualTo(List.of("one", "two"));
        assertThat(of("RESTAPI_ALLOWLIST", "10.0.0.0/8, db.example.org", "restapi", "allowlist"))
                .isEqualTo(List.of("10.0.0.0/8", "db.example.org"));
    }

    @Test
    void mappingsMayLackTheirBraces() {
        Map<String, String> levels = Map.of("patroni.postmaster", "WARNING", "urllib3", "DEBUG");
        assertThat(of("LOG_LOGGERS", "{patroni.postmaster: WARNING, urllib3: DEBUG}", "log", "loggers"))
                .isEqualTo(levels);
        assertThat(of("LOG_LOGGERS", "patroni.postmaster: WARNING, urllib3: DEBUG", "log", "loggers"))
                .isEqualTo(levels);
        assertThat(of("ZOOKEEPER_SET_ACLS", "{'CN=a': [READ, WRITE]}", "zookeeper", "set_acls"))
                .isEqualTo(Map.of("CN=a", List.of("READ", "WRITE")));
        assertThat(of("ZOOKEEPER_AUTH_DATA", "digest: 'user:pw'", "zookeeper", "auth_data"))
                .isEqualTo(Map.of("digest", "user:pw"));
    }

    @Test
    void booleansAndNumbersAreParsed() {
        assertThat(of("CONSUL_VERIFY", "off", "consul", "verify")).isEqualTo(false);
        assertThat(of("CONSUL_REGISTER_SERVICE", "1", "consul", "register_service"))
                .isEqualTo(true);
        assertThat(of("ETCD3_USE_PROXIES", "Yes", "etcd3", "use_proxies")).isEqualTo(true);
        assertThat(of("CTL_INSECURE", "true", "ctl", "insecure")).isEqualTo(true);
        assertThat(of("THREAD_POOL_SIZE", "7", "thread_pool_size")).isEqualTo(7L);
        assertThat(of("ETCD_PORT", "x", "etcd", "port")).isEqualTo("x");
        assertThat(of("SUPERUSER_PASSWORD", "123", "postgresql", "authentication", "superuser", "password"))
                .isEqualTo("123");
    }

    @Test
    void aFormatIsATextUnlessItIsAList() {
        assertThat(of("LOG_FORMAT", "%(asctime)s [%(levelname)s]", "log", "format"))
                .isEqualTo("%(asctime)s [%(levelname)s]");
        assertThat(of("LOG_FORMAT", "[asctime, {message: msg}]", "log", "format"))
                .isEqualTo(List.of("asctime", Map.of("message", "msg")));
        assertThat(of("LOG_FORMAT", "asctime, levelname, message: msg", "log", "format"))
                .isEqualTo(List.of("asctime", "levelname", Map.of("message", "msg")));
    }

    @Test
    void theNewNameOfAVariableWins() {
        Map<String, String> both = Map.of("PATRONI_LOGLEVEL", "DEBUG", "PATRONI_LOG_LEVEL", "ERROR");
        Document document = EnvironmentVariables.applyTo(Document.EMPTY, both);
        assertThat(document.at(List.of("log", "level"))).contains("ERROR");
        assertThat(document.origin("log.level")).contains("PATRONI_LOG_LEVEL");
        assertThat(of("LOGLEVEL", "DEBUG", "log", "level")).isEqualTo("DEBUG");
        assertThat(of("LOG_DATEFMT", "%H", "log", "dateformat")).isEqualTo("%H");
    }

    @Test
    void credentialsAloneDoNotCreateADcsSection() {
        Map<String, String> credentials = Map.of("PATRONI_ETCD_USERNAME", "u", "PATRONI_ETCD_PASSWORD", "p");
        assertThat(EnvironmentVariables.applyTo(Document.EMPTY, credentials).isEmpty())
                .isTrue();

        Map<String, String> more = new LinkedHashMap<>(credentials);
        more.put("PATRONI_ETCD_HOST", "a:1");
        assertThat(EnvironmentVariables.applyTo(Document.EMPTY, more).at(List.of("etcd", "password")))
                .contains("p");

        Document file = Document.of(Map.of("etcd", Map.of("host", "a:1")), "file");
        assertThat(EnvironmentVariables.applyTo(file, credentials).at(List.of("etcd", "password")))
                .contains("p");
    }

    @Test
    void emptyVariablesAreIgnored() {
        Document file = Document.of(Map.of("scope", "main"), "file");
        assertThat(EnvironmentVariables.applyTo(file, Map.of("PATRONI_SCOPE", "", "PATRONI_NAME", " ")))
                .extracting(Document::values)
                .isEqualTo(Map.of("scope", "main"));
    }

    /**
     * Patroni's environment variables without {@code PATRONI_}. The first word of a line is the prefix of all other
     * words on that line; "-" means no prefix.
     */
    private static final String ALL = """
            - NAME NAMESPACE SCOPE THREAD_POOL_SIZE THREAD_STACK_SIZE LOGLEVEL LOGFORMAT LOG_DATEFMT RETRIABLE_HTTP_CODES
            LOG_ TYPE LEVEL TRACEBACK_LEVEL FORMAT DATEFORMAT STATIC_FIELDS MAX_QUEUE_SIZE DIR MODE FILE_SIZE FILE_NUM
            LOG_ LOGGERS DEDUPLICATE_HEARTBEAT_LOGS
            RESTAPI_ LISTEN CONNECT_ADDRESS CERTFILE KEYFILE KEYFILE_PASSWORD CAFILE CIPHERS VERIFY_CLIENT USERNAME PASSWORD
            RESTAPI_ HTTP_EXTRA_HEADERS HTTPS_EXTRA_HEADERS ALLOWLIST ALLOWLIST_INCLUDE_MEMBERS REQUEST_QUEUE_SIZE
            RESTAPI_ SERVER_TOKENS THREAD_POOL_SIZE
            CTL_ USERNAME PASSWORD INSECURE CACERT CERTFILE KEYFILE KEYFILE_PASSWORD
            POSTGRESQL_ LISTEN CONNECT_ADDRESS PROXY_ADDRESS DATA_DIR CONFIG_DIR BIN_DIR PGPASS
            POSTGRESQL_BIN_ PG_CTL INITDB PG_CONTROLDATA PG_BASEBACKUP POSTGRES PG_ISREADY PG_REWIND
            SUPERUSER_ USERNAME PASSWORD SSLMODE SSLCERT SSLKEY SSLPASSWORD SSLROOTCERT SSLCRL SSLCRLDIR GSSENCMODE
            SUPERUSER_ CHANNEL_BINDING SSLNEGOTIATION
            REPLICATION_ USERNAME PASSWORD SSLMODE SSLCERT SSLKEY SSLPASSWORD SSLROOTCERT SSLCRL SSLCRLDIR GSSENCMODE
            REPLICATION_ CHANNEL_BINDING SSLNEGOTIATION
            REWIND_ USERNAME PASSWORD SSLMODE SSLCERT SSLKEY SSLPASSWORD SSLROOTCERT SSLCRL SSLCRLDIR GSSENCMODE
            REWIND_ CHANNEL_BINDING SSLNEGOTIATION
            ETCD_ HOST HOSTS URL PROXY SRV SRV_SUFFIX PROTOCOL USE_PROXIES CACERT CERT KEY PORT USERNAME PASSWORD
            ETCD3_ HOST HOSTS URL PROXY SRV SRV_SUFFIX PROTOCOL USE_PROXIES CACERT CERT KEY PORT USERNAME PASSWORD
            CONSUL_ HOST URL PORT SCHEME TOKEN VERIFY CACERT CERT KEY DC CONSISTENCY CHECKS REGISTER_SERVICE SERVICE_TAGS
            CONSUL_ SERVICE_CHECK_INTERVAL SERVICE_CHECK_TLS_SERVER_NAME
            ZOOKEEPER_ HOSTS USE_SSL CACERT CERT KEY KEY_PASSWORD VERIFY SET_ACLS AUTH_DATA
            EXHIBITOR_ HOSTS PORT
            KUBERNETES_ NAMESPACE CONTEXT LABELS BOOTSTRAP_LABELS SCOPE_LABEL ROLE_LABEL LEADER_LABEL_VALUE
            KUBERNETES_ FOLLOWER_LABEL_VALUE STANDBY_LEADER_LABEL_VALUE TMP_ROLE_LABEL USE_ENDPOINTS POD_IP PORTS CACERT
            KUBERNETES_ BYPASS_API_SERVICE RETRIABLE_HTTP_CODES
            RAFT_ SELF_ADDR BIND_ADDR PARTNER_ADDRS DATA_DIR PASSWORD MIN_TIMEOUT MAX_TIMEOUT CONNECTION_TIMEOUT
            RAFT_ APPEND_ENTRIES_PERIOD CONNECTION_RETRY_TIME LEADER_FALLBACK_TIMEOUT
            CITUS_ GROUP DATABASE
            """;

    @Test
    void allPatroniVariablesAreKnown() {
        List<String> expected = ALL.lines()
                .map(line -> line.split(" "))
                .flatMap(words ->
                        Arrays.stream(words).skip(1).map(word -> words[0].equals("-") ? word : words[0] + word))
                .toList();
        assertThat(Schema.local().keys().stream().flatMap(key -> key.variables().stream()))
                .containsExactlyInAnyOrderElementsOf(expected);
    }

    @Test
    void anUnknownVariableGetsASuggestion() {
        List<Problem> hints =
                EnvironmentVariables.unknown(Map.of("PATRONI_RESTAPI_LISTN", "x", "PATRONI_SCOPE", "y", "PATH", "z"));
        assertThat(hints).singleElement().satisfies(hint -> assertThat(hint.line())
                .startsWith("PATRONI_RESTAPI_LISTN is not a known environment variable")
                .endsWith("did you mean PATRONI_RESTAPI_LISTEN?"));
    }
}

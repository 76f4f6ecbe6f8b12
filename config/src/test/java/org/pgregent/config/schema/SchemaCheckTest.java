package org.pgregent.config.schema;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.config.schema.Problem.Severity.ERROR;
import static org.pgregent.config.schema.Problem.Severity.HINT;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;

class SchemaCheckTest {

    private static final Map<String, Object> MINIMAL = Map.of(
            "scope",
            "main",
            "name",
            "n",
            "restapi",
            Map.of("listen", "a:1"),
            "postgresql",
            Map.of(
                    "listen",
                    "a:2",
                    "data_dir",
                    "/x",
                    "authentication",
                    Map.of("superuser", Map.of("username", "u"), "replication", Map.of("username", "r"))));

    private static List<Problem> check(Map<String, Object> more) {
        return SchemaCheck.of(Document.of(MINIMAL, "a").with(more, "b"), Set.of("mystore"));
    }

    private static List<String> lines(Problem.Severity severity, Map<String, Object> more) {
        return check(more).stream()
                .filter(problem -> problem.severity() == severity)
                .map(Problem::line)
                .toList();
    }

    @Test
    void onlyRequiredKeysAreReportedMissing() {
        assertThat(check(Map.of())).isEmpty();
        assertThat(SchemaCheck.of(Document.EMPTY, Set.of()))
                .extracting(Problem::path)
                .containsExactlyInAnyOrder(
                        "scope",
                        "name",
                        "restapi.listen",
                        "postgresql.listen",
                        "postgresql.data_dir",
                        "postgresql.authentication.superuser.username",
                        "postgresql.authentication.replication.username");
    }

    @Test
    void validatesTypesAndRanges() {
        assertThat(lines(
                        ERROR,
                        Map.of(
                                "log", Map.of("level", "LOUD", "file_num", -1),
                                "ctl", Map.of("insecure", "perhaps"),
                                "tags", List.of("a"),
                                "raft", Map.of("min_timeout", "soon"),
                                "restapi", Map.of("request_queue_size", 5000, "http_extra_headers", "x"))))
                .containsExactlyInAnyOrder(
                        "log.level 'LOUD' is not one of DEBUG, INFO, WARN,"
                                + " WARNING, ERROR, FATAL, CRITICAL: use one of these values",
                        "log.file_num '-1' is not an integer of at least 0: use a numeric value",
                        "ctl.insecure 'perhaps' is not a boolean: use true or false",
                        "tags '[a]' is not a dictionary: put its keys on indented lines below it",
                        "raft.min_timeout 'soon' is not a number: use a numeric value",
                        "restapi.request_queue_size '5000' is not an integer from 0 to 4096: use a numeric value",
                        "restapi.http_extra_headers 'x' is not a dictionary: put its keys on indented lines below it");
    }

    @Test
    void anUnknownKeyGetsTheNearestKnownOne() {
        assertThat(lines(
                        HINT,
                        Map.of(
                                "resapi", Map.of("listen", "x"),
                                "postgresql", Map.of("datadir", "/x", "use_pg_rewnd", true),
                                "bootstrap", Map.of("dcs", Map.of("tttl", 3)),
                                "data_dir", "/y",
                                "qwertz", 1)))
                .containsExactlyInAnyOrder(
                        "resapi is not a known key and is ignored: did you mean restapi?",
                        "postgresql.datadir is not a known key and is ignored: did you mean postgresql.data_dir?",
                        "postgresql.use_pg_rewnd is not a known key and is ignored: did you mean"
                                + " postgresql.use_pg_rewind?",
                        "bootstrap.dcs.tttl is not a known key and is ignored: did you mean bootstrap.dcs.ttl?",
                        "data_dir is not a known key and is ignored: did you mean raft.data_dir?",
                        "qwertz is not a known key and is ignored: see the configuration reference");
    }

    @Test
    void reportsConflictingTags() {
        assertThat(lines(HINT, Map.of("tags", Map.of("nofailover", true, "failover_priority", 2))))
                .containsExactly("Conflicting configuration between nofailover: True and failover_priority: 2."
                        + " Defaulting to nofailover: True");
        assertThat(lines(HINT, Map.of("tags", Map.of("nosync", false, "sync_priority", 0))))
                .containsExactly("Conflicting configuration between nosync: False and sync_priority: 0."
                        + " Defaulting to nosync: False");
        assertThat(lines(HINT, Map.of("tags", Map.of("nofailover", true, "failover_priority", 0))))
                .isEmpty();
    }

    @Test
    void userDefinedNamesAreNotReportedAsTypos() {
        assertThat(check(Map.of(
                        "tags", Map.of("rack", 7),
                        "mystore", Map.of("url", "x"),
                        "bootstrap", Map.of("initdb", List.of("data-checksums")),
                        "postgresql",
                                Map.of("parameters", Map.of("a", 1, "b", "c"), "pgbackrest", Map.of("command", "r")),
                        "zookeeper", Map.of("embedded", Map.of("id", 1)))))
                .isEmpty();
    }

    @Test
    void rejectsUnsupportedKeysThatAreUnsafeToIgnore() {
        assertThat(lines(ERROR, Map.of("citus", Map.of("group", 0, "database", "c"))))
                .hasSize(2)
                .allSatisfy(line -> assertThat(line).contains(" is not supported yet: "));
    }

    @Test
    void aWrongDynamicValueIsOnlyAHint() {
        Map<String, Object> dynamic = Map.of("ttl", "soon", "synchronous_mode", "sometimes", "loop_wait", 5);
        assertThat(lines(ERROR, Map.of("bootstrap", Map.of("dcs", dynamic)))).isEmpty();
        assertThat(lines(HINT, Map.of("bootstrap", Map.of("dcs", dynamic)))).hasSize(2);
        assertThat(SchemaCheck.ofDynamic(dynamic))
                .extracting(Problem::path)
                .containsExactlyInAnyOrder("ttl", "synchronous_mode");
        assertThat(lines(HINT, Map.of("ttl", 20)))
                .singleElement()
                .asString()
                .startsWith("ttl '20' has no effect: it is a cluster-wide setting");
    }

    @Test
    void aLocalKeyInTheClustersConfigurationGetsAHint() {
        Map<String, Object> dynamic = Map.of(
                "ttl",
                "soon",
                "postgresql",
                Map.of(
                        "config_dir", "/opt/pg",
                        "authentication", Map.of("superuser", Map.of("username", "u", "password", "s3cret")),
                        "parameters", Map.of("work_mem", "4MB"),
                        "wal_g", Map.of("command", "fetch"),
                        "use_slotz", true));
        assertThat(SchemaCheck.ignoredInDynamic(dynamic))
                .extracting(Problem::line)
                .hasSize(3)
                .noneMatch(line -> line.contains("s3cret"))
                .anyMatch(line -> line.equals("postgresql.config_dir '/opt/pg' is a local setting and is ignored in the"
                        + " dynamic configuration: set postgresql.config_dir in the configuration file of each node"))
                .anyMatch(line -> line.startsWith("postgresql.authentication '"))
                .anyMatch(line -> line.contains("did you mean postgresql.use_slots?"));
        assertThat(lines(HINT, Map.of("bootstrap", Map.of("dcs", Map.of("postgresql", Map.of("listen", "a:1"))))))
                .singleElement()
                .asString()
                .startsWith("bootstrap.dcs.postgresql.listen 'a:1' is a local setting and is ignored")
                .endsWith("set postgresql.listen in the configuration file of each node");
    }

    @Test
    void noSecretIsInAnyMessage() {
        Map<String, Object> user = new HashMap<>(Map.of("username", "u", "password", List.of("s3cret")));
        List<Problem> problems = check(Map.of(
                "postgresql", Map.of("authentication", Map.of("superuser", user, "rewind", "s3cret")),
                "etcd", Map.of("password", Map.of("x", "s3cret"), "port", "http://me:s3cret@host"),
                "consul", Map.of("token", List.of("s3cret")),
                "zookeeper", Map.of("auth_data", List.of("digest:s3cret"))));
        assertThat(problems).hasSizeGreaterThan(3).noneSatisfy(problem -> assertThat(problem.line())
                .contains("s3cret"));
    }

    @Test
    void aPasswordUnderAMistypedNameIsHiddenToo() {
        assertThat(Secrets.shown("restapi.authentication.pasword", "s3cret")).isEqualTo("(hidden)");
        assertThat(Secrets.shown("postgresql.parameters.password_encryption", "md5"))
                .isEqualTo("md5");
        assertThat(Secrets.shown("restapi.authentication.username", "u")).isEqualTo("u");
    }
}

package org.pgregent.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.config.plugin.ProviderCatalog;
import org.pgregent.config.plugin.StubProvider;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.config.schema.Secrets;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.HostAndPort;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.ReplicaMethod;
import org.pgregent.core.model.Upstream;
import org.pgregent.pg.WatchdogConfig;
import org.pgregent.pg.config.ConnInfo;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PoolerConfig;

class LauncherConfigTest {

    private static final String MINIMAL = """
            scope: main
            name: node1
            restapi: {listen: '10.0.0.1:8008'}
            zookeeper: {hosts: ['10.0.0.7:2181']}
            postgresql:
              listen: 10.0.0.1
              data_dir: /srv/pg/main
              authentication:
                superuser: {username: postgres}
                replication: {username: replicator}
            """;

    private static final String FULL = """
            scope: main
            name: node1
            namespace: db/
            unknown: {is: ignored}
            etcd: {}
            restapi:
              listen: 0.0.0.0:8008
              connect_address: '[fd00::1]:8008'
              authentication: {username: admin, password: s3cret}
              http_extra_headers: {X-Cluster: main}
              thread_pool_size: 7
            zookeeper: {hosts: ['10.0.0.7:2181']}
            bootstrap:
              dcs: {ttl: 20, postgresql: {use_pg_rewind: on}}
              initdb: [data-checksums, {encoding: UTF8}]
              pg_hba: [local all all trust]
            tags: {clonefrom: true, rack: 7}
            regent: {state_dir: /srv/state, minimum_ttl: 6, user: pg}
            postgresql:
              listen: 127.0.0.1,10.0.0.1:5433
              connect_address: db1.example.org:5433
              proxy_address: '[fd00::2]:6432'
              krbsrvname: pg
              data_dir: /srv/pg/main
              config_dir: /etc/pg
              bin_dir: /opt/pg/bin
              bin_name: {postgres: postgres15}
              database: app
              pgpass: /srv/state/pass
              pg_ctl_timeout: 30
              parameters: {Shared_Buffers: 16MB, fsync: off, max_wal_size: null}
              pg_hba: [host all all all scram-sha-256]
              pg_ident: [m a b]
              recovery_conf: {restore_command: cp a b}
              basebackup: {checkpoint: fast}
              rewind: [progress]
              authentication:
                superuser: {username: root, password: a, sslmode: require, unknown: 1}
                replication: {username: repl, password: b, require_auth: ''}
                rewind: {username: rew, password: c}
            """;

    @TempDir
    private Path directory;

    private LauncherConfig read(String yaml, Map<String, String> environment) throws ConfigException, IOException {
        Path file = Files.writeString(directory.resolve("node.yml"), yaml);
        ProviderCatalog catalog = ProviderCatalog.of(List.of(new StubProvider("zookeeper"), new StubProvider("etcd")));
        return LauncherConfig.read(file, environment, catalog);
    }

    @Test
    void hasDefaults() throws ConfigException, IOException {
        LauncherConfig config = read(MINIMAL, Map.of());

        assertThat(config.basePath()).isEqualTo("/service/main");
        assertThat(config.connUrl()).isEqualTo("postgres://10.0.0.1:5432/postgres");
        assertThat(config.rest().apiUrl()).isEqualTo("http://10.0.0.1:8008/patroni");
        assertThat(config.bootstrap()).isEmpty();
        assertThat(config.tags().all()).isEmpty();
        assertThat(config.dcs().section()).isEqualTo("zookeeper");
        assertThat(config.regent().stateDir()).isEqualTo(Path.of("/srv/pg/.main.regent"));
        assertThat(config.regent().minimumTtl()).isEqualTo(Duration.ofSeconds(20));
        PgConfig postgres = config.postgres();
        assertThat(postgres.directories().configDir()).isEqualTo(Path.of("/srv/pg/main"));
        assertThat(postgres.authentication().rewind())
                .isEqualTo(postgres.authentication().superuser());
        assertThat(config.proxyUrl()).isEmpty();
        assertThat(config.postgresql()).isEmpty();
        assertThat(postgres.directories().pgpass().getFileName()).hasToString("pgpass");
    }

    @Test
    void aReplicaMethodListedInTheDcsCanBeDefinedLocally() throws ConfigException, IOException {
        LauncherConfig config = read(MINIMAL + "  wal_g: {command: fetch}\n  basebackup: [progress]\n", Map.of());
        DynamicConfig dynamic = new DynamicConfig(
                Map.of("postgresql", Map.of("create_replica_methods", List.of("wal_g", "basebackup"))));

        Map<String, Object> both = dynamic.withLocal(config.postgresql()).section("postgresql");
        assertThat(ReplicaMethod.of(both)).extracting(ReplicaMethod::command).containsExactly("fetch", "basebackup");
        assertThat(both).containsEntry("basebackup", List.of("progress")).doesNotContainKey("authentication");
    }

    /** The database name is percent-encoded in conn_url, because it may contain any character. */
    @Test
    void theDatabaseNameIsPercentEncodedInConnUrl() throws ConfigException, IOException {
        LauncherConfig config = read(MINIMAL + "  database: my 50% db\n  proxy_address: far:6432\n", Map.of());

        assertThat(config.connUrl()).isEqualTo("postgres://10.0.0.1:5432/my%2050%25%20db");
        assertThat(config.proxyUrl()).contains("postgres://far:6432/my%2050%25%20db");
        for (String url : List.of(config.connUrl(), "postgres://10.0.0.1:5432/my 50%25 db")) {
            MemberView member = new MemberView(new NodeName("n1"), Map.of("conn_url", url), Optional.empty(), "1");
            assertThat(member.asUpstream()).map(Upstream::database).contains("my 50% db");
        }
    }

    @Test
    void readsAFullFile() throws ConfigException, IOException {
        LauncherConfig config = read(FULL, Map.of());

        assertThat(config.basePath()).isEqualTo("/db/main");
        assertThat(config.connUrl()).isEqualTo("postgres://db1.example.org:5433/app");
        assertThat(config.proxyUrl()).contains("postgres://[fd00::2]:6432/app");
        assertThat(config.rest().apiUrl()).isEqualTo("http://[fd00::1]:8008/patroni");
        assertThat(config.rest().accessRules().credentials()).contains("admin:s3cret");
        assertThat(config.rest().threads()).isEqualTo(7);
        assertThat(config.rest().headers().plain()).containsEntry("X-Cluster", "main");
        assertThat(config.bootstrap()).contains(Map.of("ttl", 20, "postgresql", Map.of("use_pg_rewind", true)));
        assertThat(config.tags().all()).containsExactly(Map.entry("clonefrom", true), Map.entry("rack", 7));
        assertThat(config.regent())
                .isEqualTo(new RegentSection(
                        Path.of("/srv/state"),
                        Duration.ofSeconds(6),
                        Optional.of("pg"),
                        new PoolerConfig.Drain(Duration.ofSeconds(2), List.of()),
                        Optional.empty(),
                        Optional.empty()));
        PgConfig postgres = config.postgres();
        assertThat(postgres.network().listen()).containsExactly("127.0.0.1", "10.0.0.1");
        assertThat(postgres.network().connect()).isEqualTo(new HostAndPort("db1.example.org", 5433));
        assertThat(postgres.parameters()).containsOnly(Map.entry("shared_buffers", "16MB"), Map.entry("fsync", "off"));
        assertThat(postgres.bootstrap().initdb()).containsExactly("data-checksums", "encoding=UTF8");
        assertThat(config.postgresql())
                .containsOnly(
                        Map.entry("basebackup", Map.of("checkpoint", "fast")),
                        Map.entry("rewind", List.of("progress")),
                        Map.entry("pg_ctl_timeout", 30));
        assertThat(postgres.authentication().superuser().options())
                .containsOnly(Map.entry("sslmode", "require"), Map.entry("krbsrvname", "pg"));
        assertThat(postgres.authentication().replication().options()).containsEntry("require_auth", "");
        assertThat(postgres.authentication().rewind().username()).isEqualTo("rew");
        assertThat(postgres.directories().binNames()).containsEntry("postgres", "postgres15");
        assertThat(postgres.pgHba()).containsExactly("host all all all scram-sha-256");
        assertThat(postgres.recoveryConf()).containsEntry("restore_command", "cp a b");
    }

    @Test
    void environmentWinsOverTheFile() throws ConfigException, IOException {
        LauncherConfig config = read(
                MINIMAL,
                Map.of(
                        "PATRONI_NAME",
                        "other",
                        "PATRONI_SUPERUSER_PASSWORD",
                        "pw",
                        "PATRONI_RESTAPI_LISTEN",
                        "",
                        "PATRONI_POSTGRESQL_DATA_DIR",
                        "/x/y"));

        assertThat(config.name().value()).isEqualTo("other");
        assertThat(config.postgres().authentication().superuser().password()).contains("pw");
        assertThat(config.rest().listen()).hasToString("10.0.0.1:8008");
        assertThat(config.postgres().directories().dataDir()).isEqualTo(Path.of("/x/y"));
    }

    @Test
    void reportsAllErrorsAtOnceWithoutSecrets() {
        ConfigException refused = catchThrowableOfType(ConfigException.class, () -> read("""
                scope: a/b
                restapi: {listen: nowhere}
                postgresql:
                  listen: '10.0.0.1:port'
                  data_dir: ~/data
                  pg_ctl_timeout: soon
                  basebackup: [pgdata=/x]
                  parameters: [a]
                  authentication:
                    superuser: {username: x, password: {s3cret: 1}}
                regent: {minimum_ttl: 0}
                """, Map.of()));

        assertThat(refused.problems())
                .anySatisfy(p -> assertThat(p).startsWith("scope 'a/b' "))
                .anySatisfy(p -> assertThat(p).startsWith("name is not defined: "))
                .anySatisfy(p -> assertThat(p).startsWith("restapi.listen 'nowhere' is not host:port: "))
                .anySatisfy(p -> assertThat(p).startsWith("postgresql.listen '10.0.0.1:port' "))
                .anySatisfy(
                        p -> assertThat(p).startsWith("postgresql.data_dir '~/data' begins with ~, which only a shell"))
                .anySatisfy(p -> assertThat(p).startsWith("postgresql.pg_ctl_timeout 'soon' is not an integer"))
                .anySatisfy(p ->
                        assertThat(p).startsWith("postgresql.basebackup has 'pgdata', which is reserved for the agent"))
                .anySatisfy(p -> assertThat(p).startsWith("postgresql.parameters '[a]' is not a dictionary"))
                .anySatisfy(p -> assertThat(p).startsWith("postgresql.authentication.superuser.password '(hidden)'"))
                .anySatisfy(
                        p -> assertThat(p).startsWith("postgresql.authentication.replication.username is not defined"))
                .anySatisfy(p -> assertThat(p).startsWith("regent.minimum_ttl '0' "))
                .anySatisfy(
                        p -> assertThat(p).startsWith("no DCS is configured: add one of the sections etcd, zookeeper"))
                .noneSatisfy(p -> assertThat(p).contains("s3cret"));
    }

    /** Relative paths must work because many tutorials use a relative data_dir. */
    @Test
    void readsPoolersWithoutShowingTheirPasswords() throws ConfigException, IOException {
        LauncherConfig config = read(MINIMAL + """
                regent:
                  drain_timeout: 500ms
                  poolers:
                    - console: host=10.0.0.9 user=admin password='s3cret word'
                      target: postgres://10.0.0.9:5000
                """, Map.of());

        assertThat(config.regent().drain().timeout()).isEqualTo(Duration.ofMillis(500));
        PoolerConfig pooler = config.regent().drain().poolers().get(0);
        assertThat(pooler.console().address())
                .isEqualTo(new ConnInfo("10.0.0.9", 6432, "admin", Optional.of("s3cret word"), "pgbouncer"));
        assertThat(pooler.target().orElseThrow()).hasToString("10.0.0.9:5000");
        assertThat(config.regent() + " " + Secrets.maskedMap(config.document().values()))
                .doesNotContain("s3cret", "word'");
    }

    @Test
    void rejectsInvalidPoolersWithoutShowingTheirPasswords() {
        ConfigException refused = catchThrowableOfType(ConfigException.class, () -> read(MINIMAL + """
                regent:
                  drain_timeout: 2h
                  poolers:
                    - console: host=a password=two s3cret
                    - consol: host=b password=s3cret
                """, Map.of()));

        assertThat(refused.problems())
                .anySatisfy(p -> assertThat(p).startsWith("regent.drain_timeout '2h' is not a time from 0 to 60 s"))
                .anySatisfy(p -> assertThat(p).startsWith("regent.poolers.1.console '(hidden)' must be a URL or"))
                .anySatisfy(p -> assertThat(p).startsWith("regent.poolers.2.consol '(hidden)' is not a known key"))
                .anySatisfy(p -> assertThat(p).startsWith("regent.poolers.2.console is not defined"))
                .noneMatch(p -> p.contains("s3cret"));
    }

    @Test
    void aRelativePathIsResolvedAgainstTheWorkingDirectory() throws Exception {
        LauncherConfig config = read(MINIMAL.replace("/srv/pg/main", "data/pg"), Map.of());

        assertThat(config.postgres().directories().dataDir())
                .isEqualTo(Path.of(System.getProperty("user.dir"), "data", "pg"));
    }

    @Test
    void anErrorInTheYamlShowsTheLineButNotTheText() {
        ConfigException refused = catchThrowableOfType(
                ConfigException.class, () -> read("scope: main\npassword: [s3cret\nx: 'y", Map.of()));

        assertThat(refused)
                .hasMessageContaining("is not valid YAML at line")
                .message()
                .doesNotContain("s3cret");
    }

    @Test
    void readsTheWatchdogSection() throws ConfigException, IOException {
        assertThat(read(MINIMAL, Map.of()).watchdog())
                .isEqualTo(new WatchdogConfig(WatchdogConfig.Mode.AUTOMATIC, Path.of("/dev/watchdog"), 5, false));
        String all = "watchdog: {mode: require, device: /dev/else, safety_margin: -1, driver: testing}\n";
        LauncherConfig required = read(MINIMAL + all, Map.of());
        assertThat(required.watchdog())
                .isEqualTo(new WatchdogConfig(WatchdogConfig.Mode.REQUIRED, Path.of("/dev/else"), -1, true));
        assertThat(WatchdogSection.onThisHost(required.document()).orElseThrow().line())
                .startsWith("watchdog.device /dev/else does not exist: ");
        for (String off : List.of("off", "'off'", "false", "disabled")) {
            WatchdogConfig watchdog =
                    read(MINIMAL + "watchdog: {mode: " + off + "}\n", Map.of()).watchdog();
            assertThat(watchdog.mode()).as(off).isEqualTo(WatchdogConfig.Mode.OFF);
        }
    }

    @Test
    void rejectsATtlBelowTheDcsMinimum() {
        ConfigException refused = catchThrowableOfType(
                ConfigException.class, () -> read(MINIMAL + "regent: {minimum_ttl: 3}\n", Map.of()));

        assertThat(refused)
                .hasMessageContaining("regent.minimum_ttl '3' is below the shortest ttl that zookeeper supports")
                .hasMessageContaining("at least 5");
    }

    @Test
    void mergesTheFilesOfADirectory() throws ConfigException, IOException {
        Files.writeString(directory.resolve("10.yml"), MINIMAL);
        Files.writeString(directory.resolve("20.yaml"), "name: later\npostgresql: {parameters: {fsync: on}}\n");
        Files.writeString(directory.resolve("ignored.txt"), "name: never\n");

        LauncherConfig config =
                LauncherConfig.read(directory, Map.of(), ProviderCatalog.of(List.of(new StubProvider("zookeeper"))));

        assertThat(config.name().value()).isEqualTo("later");
        assertThat(config.postgres().parameters()).containsEntry("fsync", "on");
    }
}

package org.pgregent.pg.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.Upstream;
import org.pgregent.host.AtomicFiles;
import org.pgregent.pg.PgFixture;
import org.pgregent.pg.config.PgConfig.Authentication;
import org.pgregent.pg.config.PgConfig.Credentials;

class ConnInfoTest {

    private static final Upstream LEADER = new Upstream(new NodeName("n1"), "10.0.0.1", 5433, "app db");

    @TempDir
    Path tempDir;

    private PgPass passwords(Authentication users) {
        return new PgPass(PgFixture.config(tempDir, "n2", 5432, users).directories(), users);
    }

    @Test
    void roundTrips() {
        Map<String, String> keys = new TreeMap<>(Map.of("a", "", "b", "two words", "c", "it's \\ all", "d", "plain"));
        assertThat(ConnInfo.render(keys)).isEqualTo("a='' b='two words' c='it\\'s \\\\ all' d=plain");
        assertThat(ConnInfo.parse(ConnInfo.render(keys))).isEqualTo(keys);
        assertThat(ConnInfo.parse(" host = h  port=1 nonsense")).isEqualTo(Map.of("host", "h", "port", "1"));
    }

    @Test
    void keysComeInPatronisOrderAndOnlyThoseTheVersionKnows() {
        Credentials user = new Credentials(
                "replicator",
                Optional.of("secret"),
                Map.of(
                        "sslmode",
                        "verify-ca",
                        "sslrootcert",
                        "/ca",
                        "sslnegotiation",
                        "direct",
                        "channel_binding",
                        "require"));
        String text = ConnInfo.of(LEADER, user, "n2", Optional.of("/var/pgpass"), 15);
        assertThat(text)
                .isEqualTo("dbname='app db' user=replicator passfile=/var/pgpass host=10.0.0.1 port=5433"
                        + " keepalives_count=3 keepalives_idle=30 keepalives_interval=10 sslmode=verify-ca"
                        + " sslrootcert=/ca application_name=n2 channel_binding=require");
        assertThat(ConnInfo.of(LEADER, user, "n2", Optional.empty(), 17)).endsWith("sslnegotiation=direct");
    }

    @Test
    void aTimeoutThatTheUserHasSetIsLeftAloneOnBothEnds() {
        assertThat(ConnInfo.withTimeouts(
                        "host=a keepalives_idle=30", Set.of("tcp_user_timeout", "tcp_keepalives_idle")))
                .isEqualTo("host=a keepalives_idle=30 keepalives_interval=2 options='-c tcp_keepalives_interval=2'");
    }

    @Test
    void krbsrvnameIsPassedInConninfoAndEnvironment() throws Exception {
        Credentials user = new Credentials("replicator", Optional.empty(), Map.of("krbsrvname", "pg"));
        PgPass file = passwords(new Authentication(user, user, user));

        assertThat(ConnInfo.of(LEADER, user, "n2", Optional.empty(), 15))
                .endsWith(" application_name=n2 krbsrvname=pg");
        assertThat(file.environment(user, 15))
                .containsEntry("PGKRBSRVNAME", "pg")
                .containsEntry("LC_ALL", "C");
        assertThat(file.forScripts()).containsOnlyKeys("PGPASSFILE", "PGKRBSRVNAME");
    }

    @Test
    void sslpasswordIsNeverOnACommandLine() throws Exception {
        Credentials user = new Credentials("replicator", Optional.empty(), Map.of("sslpassword", "a=b c"));
        PgPass file = passwords(new Authentication(user, user, user));

        assertThat(ConnInfo.of(LEADER, user, "n2", Optional.empty(), 15)).doesNotContain("sslpassword");
        Map<String, String> environment = file.environment(user, 15);
        assertThat(environment).containsEntry("PGSERVICE", "pgregent").doesNotContainValue("a=b c");
        Path services = Path.of(environment.get("PGSERVICEFILE"));
        assertThat(services).hasContent("[pgregent]\nsslpassword=a=b c\n");
        assertThat(Files.getPosixFilePermissions(services)).isEqualTo(AtomicFiles.PRIVATE_FILE);
        assertThat(file.environment(user, 12)).doesNotContainKey("PGSERVICE");
    }

    @Test
    void passwordsAreEscapedInTheirFile() {
        Credentials replication = new Credentials("re:pl", Optional.of("a:b\\c"), Map.of());
        Credentials superuser = new Credentials("postgres", Optional.of("s"), Map.of());
        PgPass file = passwords(new Authentication(superuser, replication, superuser));
        assertThat(file.content(LEADER)).isEqualTo("10.0.0.1:5433:*:re\\:pl:a\\:b\\\\c\n10.0.0.1:5433:*:postgres:s\n");
        assertThat(replication.toString()).doesNotContain("a:b");
    }
}

package org.pgregent.pg.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.pg.PgFixture;
import org.pgregent.pg.config.PgConfig.Credentials;

class CleartextAuthTest {

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "# host all all all password",
                "  # continued \\\nhost all all all password",
                "local all all peer",
                "local all all peer map=password",
                "hostssl all all 10.0.0.0/8 cert clientcert=verify-full # not password",
                "host all all 10.0.0.0 255.0.0.0 scram-sha-256",
                "host all all fe80:: ffff:: md5",
                "host radius ldap 10.0.0.0/8 scram-sha-256",
                "host \"password\" \"a #b\" .example.org scram-sha-256",
                "host a,b, c @admins,+staff samenet scram-sha-256",
                "host all all all \\\n  scram-sha-256\\\n",
                "hostgssenc\tall\tall\tall\tgss include_realm=0\r\nhostnogssenc all all all reject",
            })
    void otherAuthMethodsNeedNoCleartextPassword(String rules) {
        assertThat(CleartextAuth.neededBy(rules, "x")).isEmpty();
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            local all all password                                             | line 1 of x has the method 'password'
            host all all 0.0.0.0/0 ldap ldapserver=l ldapbindpasswd=secret     | line 1 of x has the method 'ldap'
            host all all 10.0.0.0 255.0.0.0 pam pamservice=postgresql          | line 1 of x has the method 'pam'
            host "a b",c, d "#" all "radius" radiussecrets=secret              | line 1 of x has the method 'radius'
            # one~~host all all all bsd                                        | line 3 of x has the method 'bsd'
            local all all trust~host all all \\~ all \\~ password~local x y z  | line 2 of x has the method 'password'
            local all all trust~include_if_exists other.conf                   | line 2 of x has 'include_if_exists', which the agent cannot analyze
            @rules                                                             | line 1 of x has '@rules', which the agent cannot analyze
            host all all all @methods                                          | line 1 of x has the method '@methods'
            host all all all                                                   | line 1 of x has the method ''
            """)
    void reportsTheLineWithoutItsSecrets(String rules, String needed) {
        assertThat(CleartextAuth.neededBy(rules.replace('~', '\n'), "x")).contains(needed);
    }

    @Test
    void aRuleMayNameThousandsOfUsers() {
        assertThat(CleartextAuth.neededBy("host all " + "\"u\",v, ".repeat(20_000) + "w all ldap", "x"))
                .contains("line 1 of x has the method 'ldap'");
    }

    @Test
    void withoutAReadableFileClearTextMayBeNeeded(@TempDir Path tempDir) throws Exception {
        PgConfig.Directories directories =
                PgFixture.config(tempDir, "n1", 5432, PgFixture.USERS).directories();
        assertThat(CleartextAuth.neededLocally(directories))
                .hasValueSatisfying(why -> assertThat(why).contains("does not set hba_file"));
        Path rules = tempDir.resolve("rules");
        Files.createDirectories(directories.configDir());
        Files.writeString(
                directories.configDir().resolve("postgresql.conf"), ConfFile.HEADER + "hba_file = '" + rules + "'\n");
        assertThat(CleartextAuth.neededLocally(directories))
                .hasValueSatisfying(why -> assertThat(why).startsWith(rules + " cannot be read"));
        Files.writeString(rules, "local all all peer\n");
        assertThat(CleartextAuth.neededLocally(directories)).isEmpty();
    }

    @Test
    void keepsTheConfiguredConnectionOptions() {
        Credentials without = new Credentials("u", Optional.empty(), Map.of());
        Credentials off = new Credentials("u", Optional.of("p"), Map.of("require_auth", ""));
        Credentials open = new Credentials("u", Optional.of("p"), Map.of("sslmode", "require"));
        assertThat(CleartextAuth.refuseCleartext(without)).isEqualTo(without);
        assertThat(CleartextAuth.refuseCleartext(off)).isEqualTo(off);
        assertThat(CleartextAuth.refuseCleartext(open).options())
                .isEqualTo(Map.of("sslmode", "require", "require_auth", "!password"));
    }
}

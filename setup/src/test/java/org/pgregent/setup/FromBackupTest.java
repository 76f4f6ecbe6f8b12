package org.pgregent.setup;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class FromBackupTest {
    @Test
    void rulesWithSecretsOrWithoutPasswordsAreNotRestored() {
        List<String> kept =
                List.of("local all all peer", "hostssl app app 10.0.0.0/8 scram-sha-256", "host all trust all reject");
        assertThat(FromBackup.safe(Stream.concat(
                                kept.stream(),
                                Stream.of(
                                        "host all all 10.0.0.0/8 trust # ours",
                                        "host all all all ldap ldapbindpasswd=hush"))
                        .toList()))
                .isEqualTo(kept);
    }
}

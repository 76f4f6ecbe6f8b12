package org.pgregent.launcher.security;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class CiphersTest {

    private static List<String> older(String text) {
        return Ciphers.chosen(text).stream()
                .filter(name -> name.contains("_WITH_"))
                .toList();
    }

    @Test
    void namesAreThoseOfOpenSslInItsOrder() {
        assertThat(older("ECDHE-RSA-AES256-GCM-SHA384:ECDHE-ECDSA-CHACHA20-POLY1305,ECDHE-ECDSA-AES128-GCM-SHA256"))
                .containsExactly(
                        "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
                        "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
                        "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256");
    }

    @Test
    void groupsAddAndTakeAway() {
        assertThat(older("HIGH:!aNULL:!MD5")).isNotEmpty().hasSameElementsAs(older("DEFAULT"));
        assertThat(older("ECDHE+AESGCM:!AES128"))
                .isNotEmpty()
                .allMatch(name -> name.matches("TLS_ECDHE_(RSA|ECDSA)_WITH_AES_256_GCM_SHA384"));
        assertThat(older("ALL:!ECDHE:ECDHE")).isNotEmpty().noneMatch(name -> name.contains("ECDHE"));
        assertThat(older("ALL:-ECDHE:ECDHE")).hasSameElementsAs(older("ALL"));
    }

    @Test
    void theSuitesOfTls13AreAlwaysEnabled() {
        assertThat(Ciphers.chosen("ECDHE-RSA-AES256-GCM-SHA384")).contains("TLS_AES_256_GCM_SHA384");
        assertThat(Ciphers.chosen("no-such-thing")).isEmpty();
        assertThat(Ciphers.chosen("ALL:!ALL")).isEmpty();
    }
}

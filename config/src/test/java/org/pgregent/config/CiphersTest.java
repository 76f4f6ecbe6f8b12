package org.pgregent.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class CiphersTest {

    private static List<String> suitesBeforeTls13(String text) {
        return Ciphers.select(text).stream()
                .filter(name -> name.contains("_WITH_"))
                .toList();
    }

    @Test
    void acceptsOpenSslNamesAndKeepsTheirOrder() {
        assertThat(suitesBeforeTls13(
                        "ECDHE-RSA-AES256-GCM-SHA384:ECDHE-ECDSA-CHACHA20-POLY1305,ECDHE-ECDSA-AES128-GCM-SHA256"))
                .containsExactly(
                        "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
                        "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
                        "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256");
    }

    @Test
    void groupsCanBeAddedAndRemoved() {
        assertThat(suitesBeforeTls13("HIGH:!aNULL:!MD5")).isNotEmpty().hasSameElementsAs(suitesBeforeTls13("DEFAULT"));
        assertThat(suitesBeforeTls13("ECDHE+AESGCM:!AES128"))
                .isNotEmpty()
                .allMatch(name -> name.matches("TLS_ECDHE_(RSA|ECDSA)_WITH_AES_256_GCM_SHA384"));
        assertThat(suitesBeforeTls13("ALL:!ECDHE:ECDHE")).isNotEmpty().noneMatch(name -> name.contains("ECDHE"));
        assertThat(suitesBeforeTls13("ALL:-ECDHE:ECDHE")).hasSameElementsAs(suitesBeforeTls13("ALL"));
    }

    @Test
    void theSuitesOfTls13AreAlwaysEnabled() {
        assertThat(Ciphers.select("ECDHE-RSA-AES256-GCM-SHA384")).contains("TLS_AES_256_GCM_SHA384");
        assertThat(Ciphers.select("no-such-thing")).isEmpty();
        assertThat(Ciphers.select("ALL:!ALL")).isEmpty();
    }
}

package org.pgregent.dcs.spi;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class SettingsReaderTest {

    private static SettingsReader reader(Map<String, ?> values) {
        return new SettingsReader("dcs", values, Map.of("port", 80, "verify", true));
    }

    @Test
    void readsTypedValues() throws Exception {
        SettingsReader in = reader(Map.of("name", " a ", "port", "9", "verify", "OFF", "auth", Map.of("u", "p")));
        assertThat(in.text("name")).contains("a");
        assertThat(in.verbatim("name")).contains(" a ");
        assertThat(in.path("name")).contains(Path.of("a"));
        assertThat(in.number("port", 9, 9, "")).hasValue(9);
        assertThat(in.flag("verify")).isFalse();
        assertThat(in.mapping("auth", "")).contains(Map.of("u", "p"));
        assertThat(in.check("result")).isEqualTo("result");
    }

    @Test
    void absentAndBlankKeysHaveTheirDefaults() throws Exception {
        SettingsReader in = reader(Map.of("port", " "));
        assertThat(in.number("port", 1, 99, "")).hasValue(80);
        assertThat(in.flag("verify")).isTrue();
        assertThat(in.value("verify")).isEmpty();
        assertThat(in.flag("other")).isFalse();
        assertThat(in.list("other")).isEmpty();
        assertThat(in.mapping("other", "")).isEmpty();
        assertThat(in.check("result")).isEqualTo("result");
    }

    @Test
    void readsListsInBothForms() {
        SettingsReader in = reader(Map.of("yaml", List.of(" a,b", 1, ""), "text", "'a', ,\"b\",''"));
        assertThat(in.list("yaml")).containsExactly("a,b", "1");
        assertThat(in.list("text")).containsExactly("'a'", "\"b\"", "''");
        assertThat(in.unquotedList("text")).containsExactly("a", "b");
    }

    @Test
    void reportsEachProblemOnceWithoutRevealingSecrets() {
        SettingsReader in = reader(Map.of(
                "port",
                100,
                "verify",
                "maybe",
                "token",
                List.of("s3cret"),
                "auth",
                "s3cret",
                "file",
                "a\0",
                "ssl",
                ""));
        assertThat(in.number("port", 1, 99, "use 1 to 99")).isEmpty();
        assertThat(in.number("id", 1, 99, "set it")).isEmpty();
        assertThat(in.flag("verify")).isFalse();
        assertThat(in.verbatim("token")).isEmpty();
        assertThat(in.text("token")).isEmpty();
        assertThat(in.mapping("auth", "use user: password")).isEmpty();
        assertThat(in.path("file")).isEmpty();
        in.rejectBlank("ssl", "absent");
        String expected = """
                dcs.port is '100'; use 1 to 99
                dcs.id is missing; set it
                dcs.verify is 'maybe'; use true or false
                dcs.token is not a single value; use a string instead of a list or mapping
                dcs.auth is not a mapping; use user: password
                dcs.file is 'a\0'; use a valid path
                dcs.ssl is empty; set a value or remove the key""";
        assertThatThrownBy(() -> in.check("result"))
                .isInstanceOf(DcsRefusedException.class)
                .hasMessage(expected);
        assertThat(in.refused("url", "is wrong", "fix it")).hasMessage(expected + "\ndcs.url is wrong; fix it");
    }
}

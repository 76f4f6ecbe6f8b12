package org.pgregent.dcs.kubernetes;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.spi.DcsRefusedException;

class KubernetesSettingsTest {

    @TempDir
    Path directory;

    @Test
    void eachProblemIsNamedWithItsValue() {
        assertThatThrownBy(() -> KubernetesSettings.parse(Map.of(
                        "labels",
                        "app",
                        "role_label",
                        "a,b",
                        "bypass_api_service",
                        "maybe",
                        "ports",
                        List.of(5432),
                        "retriable_http_codes",
                        List.of(418, 409))))
                .isInstanceOf(DcsRefusedException.class)
                .hasMessageContainingAll(
                        "labels has 'app'; write a map",
                        "role_label has 'a,b'",
                        "bypass_api_service is 'maybe'",
                        "ports has '[5432]'",
                        "retriable_http_codes has '409'");
    }

    @Test
    void theNamedContextWinsOverTheCurrentOne() throws Exception {
        String text = """
                current-context: a
                contexts: [{name: a, context: {cluster: a}}, {name: b, context: {cluster: b}}]
                clusters: [{name: a, cluster: {server: "https://a"}}, {name: b, cluster: {server: "https://b/"}}]
                """;
        assertThat(access(text, Map.of()).server()).hasToString("https://a");
        assertThat(access(text, Map.of("context", "b")).server()).hasToString("https://b");
        assertThatThrownBy(() -> access(text, Map.of("context", "c"))).hasMessageContaining("has no context 'c'");
        assertThatThrownBy(() -> access(text.replace("//a", "//me:hunter2@a"), Map.of()))
                .hasMessageNotContaining("hunter2");
    }

    @Test
    void aParseErrorDoesNotRevealTheKubeconfigContent() {
        assertThatThrownBy(() -> access("users: [{token: hunter2", Map.of()))
                .hasMessageContaining("is not valid YAML")
                .rootCause()
                .hasMessageNotContaining("hunter2");
    }

    private ApiAccess access(String kubeconfig, Map<String, Object> section) throws Exception {
        Path file = Files.writeString(directory.resolve("config"), kubeconfig);
        return ApiAccess.find(KubernetesSettings.parse(section), Map.of("KUBECONFIG", file.toString()), directory);
    }
}

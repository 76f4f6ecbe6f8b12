package org.pgregent.dcs.kubernetes;

import com.fasterxml.jackson.databind.JsonNode;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.SettingsReader;

record KubernetesSettings(
        String namespace,
        Labels labels,
        boolean useEndpoints,
        Optional<String> podIp,
        List<Map<String, Object>> ports,
        Optional<Path> kubeconfig,
        Optional<String> context,
        Optional<Path> cacert,
        boolean bypassApiService,
        Set<Integer> retriableHttpCodes) {

    /**
     * The label settings. {@code scope}, {@code role} and {@code temporaryRole} are label names; {@code leader},
     * {@code follower} and {@code standbyLeader} are the values that the role label can have.
     */
    record Labels(
            Map<String, String> all,
            Map<String, String> bootstrap,
            String scope,
            String role,
            Optional<String> temporaryRole,
            String leader,
            String follower,
            String standbyLeader) {}

    static final Map<String, Object> DEFAULTS = Map.of(
            "namespace", "default",
            "scope_label", "cluster-name",
            "role_label", "role",
            "leader_label_value", "primary",
            "follower_label_value", "replica",
            "standby_leader_label_value", "primary",
            "use_endpoints", false,
            "bypass_api_service", false);

    private static final String LABEL_VALUE = "[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?";
    private static final String LABEL_NAME = "([-a-z0-9.]{1,253}/)?" + LABEL_VALUE;
    private static final String LABEL_REMEDY =
            "use at most 63 letters, digits, '-', '_' or '.', with a letter or digit at both ends";

    static KubernetesSettings parse(Map<String, Object> section) throws DcsRefusedException {
        SettingsReader in = new SettingsReader("kubernetes", section, DEFAULTS);
        return in.check(new Parser(in).parse());
    }

    private record Parser(SettingsReader in) {

        KubernetesSettings parse() {
            Labels labels = new Labels(
                    labels("labels"),
                    labels("bootstrap_labels"),
                    word("scope_label", LABEL_NAME),
                    word("role_label", LABEL_NAME),
                    in.text("tmp_role_label").map(given -> word("tmp_role_label", LABEL_NAME)),
                    word("leader_label_value", LABEL_VALUE),
                    word("follower_label_value", LABEL_VALUE),
                    word("standby_leader_label_value", LABEL_VALUE));
            boolean useEndpoints = in.flag("use_endpoints");
            Optional<String> podIp = in.text("pod_ip").filter(ip -> useEndpoints);
            podIp.ifPresent(ip -> fits(
                    "pod_ip",
                    ip,
                    "(?!127\\.|::1$)([0-9]{1,3}(\\.[0-9]{1,3}){3}|[0-9a-fA-F]*:[0-9a-fA-F:.]+)",
                    "write the pod's IP address; Endpoints accept neither host names nor loopback addresses"));
            return new KubernetesSettings(
                    word("namespace", LABEL_VALUE),
                    labels,
                    useEndpoints,
                    podIp,
                    ports(),
                    in.path("kubeconfig"),
                    in.text("context"),
                    in.path("cacert"),
                    in.flag("bypass_api_service"),
                    codes());
        }

        private Map<String, String> labels(String key) {
            Map<String, String> labels = new TreeMap<>();
            Object given = in.value(key).orElse(Map.of());
            if (given instanceof Map<?, ?> map) {
                map.forEach((name, value) -> labels.put(String.valueOf(name), Objects.toString(value, "")));
            } else {
                problem(key, given, "write a map such as {application: patroni}");
            }
            labels.forEach((name, value) ->
                    fits(key, name + "=" + value, LABEL_NAME + "=(" + LABEL_VALUE + ")?", LABEL_REMEDY));
            return labels;
        }

        private List<Map<String, Object>> ports() {
            List<Map<String, Object>> ports = new ArrayList<>();
            Object given = in.value("ports").orElse(List.of(Map.of()));
            for (Object each : given instanceof List<?> list && !list.isEmpty() ? list : List.of(given)) {
                JsonNode port = ApiClient.JSON.valueToTree(each);
                int number = port.has("port") ? port.path("port").asInt() : 5432;
                if (!port.isObject() || number < 1 || number > 65535) {
                    problem("ports", given, "write a list such as [{name: postgresql, port: 5432}]");
                }
                ports.add(Map.of(
                        "name",
                        port.path("name").asText(""),
                        "port",
                        number,
                        "protocol",
                        port.path("protocol").asText("TCP")));
            }
            return ports;
        }

        private Set<Integer> codes() {
            String key = "retriable_http_codes";
            return Stream.of(in.value(key).orElse("").toString().strip().split("[\\[\\], ]+"))
                    .filter(code -> !code.isEmpty()
                            && fits(
                                    key,
                                    code,
                                    "(?!404|409)[45][0-9][0-9]",
                                    "write codes from 400 to 599, but not 404 or 409, which are regular responses"))
                    .map(Integer::valueOf)
                    .collect(Collectors.toSet());
        }

        private String word(String key, String pattern) {
            String text = in.text(key).orElseThrow();
            fits(key, text, pattern, LABEL_REMEDY);
            return text;
        }

        private boolean fits(String key, String text, String pattern, String remedy) {
            boolean fits = text.matches(pattern);
            if (!fits) {
                problem(key, text, remedy);
            }
            return fits;
        }

        private void problem(String key, Object value, String remedy) {
            in.problem(key, "has '" + value + "'", remedy);
        }
    }
}

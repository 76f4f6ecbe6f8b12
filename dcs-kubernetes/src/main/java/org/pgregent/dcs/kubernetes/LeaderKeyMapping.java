package org.pgregent.dcs.kubernetes;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import org.pgregent.dcs.spi.DcsException;

/**
 * Stores the leader key, with the annotations from which Patroni derives its expiry. With Endpoints, the same write
 * also points the Service at the leader's pod.
 */
class LeaderKeyMapping extends KeyMapping {

    static final String HOLDER = "leader";

    /**
     * A backup annotation with renewTime and the leader's name. If an operator removes the {@code leader} annotation,
     * the leader key is read from the backup until its lease expires: the primary may accept writes until then.
     */
    private static final String HOLDER_BACKUP = "pgregent.org/holder";

    private static final DateTimeFormatter TIME = DateTimeFormatter.ofPattern(
                    "yyyy-MM-dd'T'HH:mm:ss.SSSSSSxxx", Locale.ROOT)
            .withZone(ZoneOffset.UTC);

    private final KubernetesSettings settings;
    private final OwnPod pod;
    private final Duration defaultTtl;

    LeaderKeyMapping(String key, ObjectName object, KubernetesSettings settings, OwnPod pod, Duration defaultTtl) {
        super(key, object, HOLDER);
        this.settings = settings;
        this.pod = pod;
        this.defaultTtl = defaultTtl;
    }

    @Override
    List<String> annotationNames() {
        return List.of(HOLDER, "renewTime");
    }

    @Override
    Optional<byte[]> read(Map<String, String> annotations) {
        String renewal = annotations.get("renewTime") + " ";
        return super.read(annotations).filter(name -> name.length > 0).or(() -> Optional.ofNullable(
                        annotations.get(HOLDER_BACKUP))
                .filter(copy -> copy.startsWith(renewal))
                .map(copy -> copy.substring(renewal.length()).getBytes(StandardCharsets.UTF_8)));
    }

    @Override
    Optional<Duration> foreignTtl(Map<String, String> annotations) {
        return Optional.of(number(annotations, "ttl")
                .filter(seconds -> seconds > 0)
                .map(Duration::ofSeconds)
                .orElse(defaultTtl));
    }

    @Override
    void write(Edit edit, byte[] value, Optional<Duration> ttl) throws DcsException {
        Map<String, String> annotations = edit.annotations();
        String former = annotations.get(HOLDER);
        String now = TIME.format(Instant.now());
        super.write(edit, value, ttl);
        if (!Objects.equals(former, annotations.get(HOLDER))) {
            annotations.put("acquireTime", now);
            annotations.put(
                    "transitions",
                    Long.toString(number(annotations, "transitions").orElse(-1L) + 1));
        }
        annotations.put("renewTime", now);
        annotations.put(HOLDER_BACKUP, now + " " + annotations.get(HOLDER));
        annotations.put("ttl", Long.toString(ttl.orElse(defaultTtl).toSeconds()));
        if (settings.useEndpoints()) {
            route(edit);
        }
    }

    @Override
    void delete(Edit edit) {
        super.delete(edit);
        edit.annotations().remove(HOLDER_BACKUP);
        if (settings.useEndpoints()) {
            edit.fields().putNull("subsets");
        }
    }

    private void route(Edit edit) {
        ApiObject own = pod.known();
        String ip = settings.podIp().orElse(own.json().at("/status/podIP").asText());
        if (ip.isEmpty()) {
            // The pod has no published IP address yet. Leave the Endpoints empty; a later lease renewal fills them.
            edit.fields().putNull("subsets");
            return;
        }
        ObjectNode subset = edit.fields().putArray("subsets").addObject();
        subset.set("ports", ApiClient.JSON.valueToTree(settings.ports()));
        ObjectNode address = subset.putArray("addresses").addObject().put("ip", ip);
        for (String field : List.of("hostname", "nodeName")) {
            if (own.json().path("spec").has(field)) {
                address.set(field, own.json().path("spec").get(field));
            }
        }
        // Keep an existing targetRef, because every change to the address triggers an update in all kube-proxies.
        JsonNode former = edit.before().json().at("/subsets/0/addresses/0/targetRef");
        if (former.isObject() && former.path("uid").asText().equals(own.uid())) {
            address.set("targetRef", former);
        } else {
            address.putObject("targetRef")
                    .put("kind", "Pod")
                    .put("name", own.name().name())
                    .put("namespace", settings.namespace())
                    .put("resourceVersion", own.resourceVersion())
                    .put("uid", own.uid());
        }
    }

    private static Optional<Long> number(Map<String, String> annotations, String name) {
        return Optional.ofNullable(annotations.get(name))
                .filter(text -> text.matches("[0-9]{1,9}"))
                .map(Long::valueOf);
    }
}

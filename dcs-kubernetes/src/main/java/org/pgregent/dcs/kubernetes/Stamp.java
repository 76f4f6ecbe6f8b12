package org.pgregent.dcs.kubernetes;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.HexFormat;
import java.util.Map;
import java.util.Optional;

/**
 * The version and the lease of one key, in an annotation beside it. Kubernetes has no leases, and one version for all keys of an object.
 *
 * <p>Patroni and kubectl leave this annotation in place when they change the key. So it carries a checksum of the key's annotations, and
 * counts only while that fits.
 */
record Stamp(String version, Optional<Term> term) {

    /**
     * One renewal of a lease.
     *
     * @param renewal counts up
     */
    record Term(String lease, Duration ttl, long renewal, Origin origin) {}

    /**
     * Where the holder of a lease runs.
     *
     * @param pod its uid
     * @param volume a random name of the agent's state folder
     * @param container see {@link OwnPod}; empty if the container's end cannot be seen, or does not end PostgreSQL
     */
    record Origin(String pod, String volume, String container) {
        static final Origin UNKNOWN = new Origin("", "", "");

        /** Only one agent at a time runs in a pod or on a state folder. Any other pod of the same name may still be running. */
        boolean mayTakeOver(Origin former) {
            return former.equals(UNKNOWN) || pod.equals(former.pod()) || volume.equals(former.volume());
        }
    }

    private static final SecureRandom RANDOM = new SecureRandom();

    static String random() {
        return HexFormat.of().toHexDigits(RANDOM.nextLong());
    }

    static Optional<Stamp> read(Place place, Map<String, String> annotations) {
        JsonNode json = ApiClient.parse(annotations.getOrDefault(place.stampName(), ""));
        if (!json.path("sum").asText().equals(checksum(place, annotations))) {
            return Optional.empty();
        }
        Term term = new Term(
                json.path("lease").asText(),
                Duration.ofSeconds(json.path("ttl").asInt()),
                json.path("renewal").asLong(),
                new Origin(
                        json.path("pod").asText(),
                        json.path("volume").asText(),
                        json.path("container").asText()));
        return Optional.of(
                new Stamp(json.path("version").asText(), json.has("lease") ? Optional.of(term) : Optional.empty()));
    }

    /** Call it after the key's own annotations are set. */
    void write(Place place, Map<String, String> annotations) {
        ObjectNode json =
                ApiClient.JSON.createObjectNode().put("version", version).put("sum", checksum(place, annotations));
        term.ifPresent(t -> json.put("lease", t.lease())
                .put("ttl", t.ttl().toSeconds())
                .put("renewal", t.renewal())
                .put("pod", t.origin().pod())
                .put("volume", t.origin().volume())
                .put("container", t.origin().container()));
        annotations.put(place.stampName(), json.toString());
    }

    static String checksum(Place place, Map<String, String> annotations) {
        try {
            MessageDigest digest = MessageDigest.getInstance("SHA-256");
            place.annotationNames()
                    .forEach(name -> digest.update((annotations.get(name) + "\0").getBytes(StandardCharsets.UTF_8)));
            return HexFormat.of().formatHex(digest.digest(), 0, 8);
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("every JDK has SHA-256", e);
        }
    }
}

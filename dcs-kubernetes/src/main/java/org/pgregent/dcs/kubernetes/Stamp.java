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
 * The version and lease of one DCS key, stored in an extra annotation, because annotations have no leases and share
 * their object's resourceVersion. Patroni and kubectl change a key without updating its stamp, so a stamp is valid only
 * while its checksum matches the key's annotations.
 */
record Stamp(String version, Optional<Term> term) {

    /** A lease as recorded with a key: its ID, ttl and holder, and a counter that each renewal increments. */
    record Term(String lease, Duration ttl, long renewal, Origin origin) {}

    /**
     * Identifies a lease holder by its pod's UID and by random IDs of its state directory and container. The container
     * ID is empty if other nodes cannot see the container exit, or if PostgreSQL could outlive the container.
     */
    record Origin(String pod, String volume, String container) {
        static final Origin UNKNOWN = new Origin("", "", "");

        /**
         * Returns whether this agent may take over a key from the agent {@code former}. It may if that agent is
         * unknown, or had the same pod UID or state directory, which proves it has exited. An equal pod name is not
         * enough, because the agent in a replaced pod may still be running.
         */
        boolean mayTakeOver(Origin former) {
            return former.equals(UNKNOWN) || pod.equals(former.pod()) || volume.equals(former.volume());
        }
    }

    private static final SecureRandom RANDOM = new SecureRandom();

    static String random() {
        return HexFormat.of().toHexDigits(RANDOM.nextLong());
    }

    static Optional<Stamp> read(KeyMapping mapping, Map<String, String> annotations) {
        JsonNode json = ApiClient.parse(annotations.getOrDefault(mapping.stampName(), ""));
        if (!json.path("sum").asText().equals(checksum(mapping, annotations))) {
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

    /** Stores this stamp as an annotation. Set the key's other annotations first, as the stamp has their checksum. */
    void write(KeyMapping mapping, Map<String, String> annotations) {
        ObjectNode json =
                ApiClient.JSON.createObjectNode().put("version", version).put("sum", checksum(mapping, annotations));
        term.ifPresent(t -> json.put("lease", t.lease())
                .put("ttl", t.ttl().toSeconds())
                .put("renewal", t.renewal())
                .put("pod", t.origin().pod())
                .put("volume", t.origin().volume())
                .put("container", t.origin().container()));
        annotations.put(mapping.stampName(), json.toString());
    }

    static String checksum(KeyMapping mapping, Map<String, String> annotations) {
        try {
            MessageDigest digest = MessageDigest.getInstance("SHA-256");
            mapping.annotationNames()
                    .forEach(name -> digest.update((annotations.get(name) + "\0").getBytes(StandardCharsets.UTF_8)));
            return HexFormat.of().formatHex(digest.digest(), 0, 8);
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("the JDK does not provide SHA-256", e);
        }
    }
}

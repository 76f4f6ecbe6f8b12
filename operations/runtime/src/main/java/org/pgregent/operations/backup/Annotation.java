package org.pgregent.operations.backup;

import com.fasterxml.jackson.databind.JsonNode;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.Optional;

/**
 * Metadata that pgregent attaches to a backup. pgBackRest stores it with the list of backups, which is encrypted if the
 * repository is.
 */
enum Annotation {
    /** The ID of the cluster that may write to the repository. It is read from the latest backup that has one. */
    OWNER("pgregent-owner"),

    /** The dynamic configuration, as JSON. When the configuration changes, only the latest backup is updated. */
    CONFIGURATION("pgregent-configuration");

    private final String key;

    Annotation(String key) {
        this.key = key;
    }

    /**
     * Returns key=value for pgBackRest's --annotation option. The value is encoded in Base64, because pgBackRest would
     * read a colon or an equals sign as a separator.
     */
    String option(String value) {
        return key + "="
                + Base64.getUrlEncoder().withoutPadding().encodeToString(value.getBytes(StandardCharsets.UTF_8));
    }

    /** Reads this annotation from a backup's entry in {@code pgbackrest info}. */
    Optional<String> of(JsonNode backup) {
        String text = backup.path("annotation").path(key).asText("");
        boolean isBase64 = text.matches("[\\w-]+") && text.length() % 4 != 1;
        if (!isBase64) {
            return Optional.empty();
        }
        return Optional.of(new String(Base64.getUrlDecoder().decode(text), StandardCharsets.UTF_8));
    }
}

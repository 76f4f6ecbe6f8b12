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
    /** The cluster that may write to the repository. The latest backup with this note decides. */
    OWNER("pgregent-owner"),

    /** The dynamic configuration, as JSON. It is kept up to date until there is a later backup. */
    CONFIGURATION("pgregent-configuration");

    private final String key;

    Annotation(String key) {
        this.key = key;
    }

    /** Returns the value of pgBackRest's option, in which a colon or an equals sign would be a separator. */
    String option(String value) {
        return key + "="
                + Base64.getUrlEncoder().withoutPadding().encodeToString(value.getBytes(StandardCharsets.UTF_8));
    }

    /** Reads the note from a backup's entry in {@code pgbackrest info}. */
    Optional<String> of(JsonNode backup) {
        String text = backup.path("annotation").path(key).asText("");
        boolean isBase64 = text.matches("[\\w-]+") && text.length() % 4 != 1;
        if (!isBase64) {
            return Optional.empty();
        }
        return Optional.of(new String(Base64.getUrlDecoder().decode(text), StandardCharsets.UTF_8));
    }
}

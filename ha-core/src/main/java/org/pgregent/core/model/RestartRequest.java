package org.pgregent.core.model;

import java.time.Duration;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.model.PostgresView.PendingRestart;

/** The validated conditions and timeout of a restart request, kept verbatim because the member key shows them. */
public record RestartRequest(Map<String, Object> fields) {

    public static final RestartRequest ANY = new RestartRequest(Map.of());

    public RestartRequest {
        fields = Collections.unmodifiableMap(new LinkedHashMap<>(fields));
    }

    /** Returns the request's condition that this server does not meet, if any. Tools may match on the text. */
    public Optional<String> mismatch(PostgresView postgres, Optional<Role> role) {
        boolean otherRole = text("role")
                .map(wanted -> !wanted.equals(role.map(Role::patroniName).orElse("")))
                .orElse(false);
        if (otherRole) {
            return Optional.of("host role mismatch");
        }
        Optional<Integer> olderThan = text("postgres_version").flatMap(RestartRequest::versionNumber);
        if (olderThan.isPresent()
                && (postgres.serverVersion().isEmpty()
                        || postgres.serverVersion().getAsInt() >= olderThan.get())) {
            return Optional.of("postgres version mismatch");
        }
        Map<String, PendingRestart> pending = postgres.pendingRestart();
        return fields.containsKey("restart_pending") && pending.isEmpty()
                ? Optional.of("pending restart flag is not set")
                : Optional.empty();
    }

    /** Returns the time allowed for PostgreSQL to start again, or empty to use primary_start_timeout. */
    public Optional<Duration> timeout() {
        return text("timeout").flatMap(value -> Conversions.integer(value, "s")).map(Duration::ofSeconds);
    }

    /** Whether the restart of a primary first waits for the clients' running transactions. */
    public boolean drain() {
        return text("drain").flatMap(Conversions::bool).orElse(true);
    }

    private Optional<String> text(String key) {
        return Optional.ofNullable(fields.get(key)).map(Object::toString);
    }

    /**
     * Converts a version such as 15.4 or 9.6.3 to PostgreSQL's numeric form (150004), or returns empty if the number of
     * parts is wrong. Throws {@link NumberFormatException} if a part is not a number.
     */
    public static Optional<Integer> versionNumber(String text) {
        String[] parts = text.strip().split("\\.", -1);
        int[] numbers = new int[parts.length];
        for (int i = 0; i < parts.length; i++) {
            numbers[i] = Integer.parseUnsignedInt(parts[i]);
            if (numbers[i] < 0 || numbers[i] > 9999) {
                throw new NumberFormatException(
                        "a PostgreSQL version component must be between 0 and 9999, but is " + parts[i]);
            }
        }
        if (parts.length == 3) {
            return Optional.of(numbers[0] * 10_000 + numbers[1] * 100 + numbers[2]);
        }
        return parts.length == 2 && numbers[0] >= 10 ? Optional.of(numbers[0] * 10_000 + numbers[1]) : Optional.empty();
    }
}

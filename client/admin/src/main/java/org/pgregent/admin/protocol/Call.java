package org.pgregent.admin.protocol;

import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.Optional;

/**
 * A request, with the query parameters that all actions have in common.
 *
 * @param id the ID for the operation that the request starts. A second request with this ID returns the same operation
 * @param only the member that must handle the request itself, without forwarding it. An agent sets this when it
 *     forwards a request
 * @param caller who has sent the request to the first agent. It is only recorded, and grants nothing
 */
public record Call<Q extends Record>(Q request, Optional<String> id, Optional<String> only, Optional<String> caller) {
    public static final String ID_PARAMETER = "id";
    public static final String ONLY_PARAMETER = "only";
    public static final String CALLER_PARAMETER = "caller";
    public static final String ID_SYNTAX = "[A-Za-z0-9][A-Za-z0-9_.-]{0,63}";

    public Call {
        id.ifPresent(Call::requireValidId);
    }

    public static <Q extends Record> Call<Q> of(Q request) {
        return new Call<>(request, Optional.empty(), Optional.empty(), Optional.empty());
    }

    public static String newId() {
        return HexFormat.of().toHexDigits(new SecureRandom().nextLong());
    }

    public static void requireValidId(String id) {
        if (!id.matches(ID_SYNTAX)) {
            throw new IllegalArgumentException(
                    "the ID '" + id + "' is invalid: use up to 64 letters, digits, dots, hyphens and underscores");
        }
    }

    public Call<Q> to(String member) {
        return new Call<>(request, id, Optional.of(member), caller);
    }

    public Call<Q> by(Optional<String> sender) {
        return new Call<>(request, id, only, sender);
    }

    public <T extends Record> Call<T> with(T other) {
        return new Call<>(other, id, only, caller);
    }

    /** Whether the member that receives this call must handle it itself. */
    public boolean isForwarded() {
        return only.isPresent();
    }
}

package org.pgregent.admin.model;

import com.fasterxml.jackson.annotation.JsonEnumDefaultValue;
import java.util.Optional;

/**
 * Why a request or an operation has not succeeded.
 *
 * @param message the cause and its remedy, for the operator. Its wording may change
 * @param operation the ID of the operation that is in the way, or whose outcome is unknown
 */
public record Problem(Reason reason, String message, Optional<String> operation) {
    public enum Reason {
        /** A field is unknown, missing or invalid. */
        INVALID(400),
        /** The password is missing or wrong. */
        UNAUTHENTICATED(401),
        /**
         * The caller's address or certificate is not allowed, or the request needs a password and the agent has none
         * configured.
         */
        FORBIDDEN(403),
        /** There is no such operation, member or copy. */
        NOT_FOUND(404),
        /** The state of the cluster does not permit the request. */
        CONFLICT(409),
        /** Another operation must end first. */
        BUSY(409),
        /** The operation has ended, or has passed its point of no return. */
        TOO_LATE(409),
        /** The plan has expired, or the cluster has changed since it was made. */
        STALE_PLAN(412),
        /** A member runs Patroni, or a version of pgregent that lacks this request. */
        UNSUPPORTED(501),
        /** An agent or the DCS does not answer. */
        UNAVAILABLE(503),
        /** The work has begun, and has failed. */
        FAILED(500),
        /** An operator or the agent has stopped the work. */
        CANCELED(409),
        /** The request may have been carried out, or may still be running. */
        @JsonEnumDefaultValue
        OUTCOME_UNKNOWN(504);

        private final int status;

        Reason(int status) {
            this.status = status;
        }

        public int httpStatus() {
            return status;
        }
    }

    public Problem withMessage(String other) {
        return new Problem(reason, other, operation);
    }

    public AdminException toException() {
        return switch (reason) {
            case FAILED, CANCELED -> new FailedException(this);
            case OUTCOME_UNKNOWN -> new OutcomeUnknownException(message, operation);
            default -> new RefusedException(this);
        };
    }
}

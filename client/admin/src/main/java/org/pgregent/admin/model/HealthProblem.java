package org.pgregent.admin.model;

import com.fasterxml.jackson.annotation.JsonEnumDefaultValue;
import java.util.Optional;

/**
 * A problem of the cluster, and its remedy.
 *
 * @param check the name of the check that has found it. Later versions may add checks
 * @param about the member whose loss would explain the problem
 */
public record HealthProblem(String check, Severity severity, String problem, String remedy, Optional<String> about) {
    public enum Severity {
        /** Writes have stopped or are about to stop. */
        CRITICAL,
        @JsonEnumDefaultValue
        WARNING,
        /** The operator may have chosen this, so the cluster still counts as OK. */
        NOTICE
    }
}

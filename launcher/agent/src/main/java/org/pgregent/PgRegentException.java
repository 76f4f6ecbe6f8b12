package org.pgregent;

import java.util.List;

/** Thrown if the agent cannot start because of its configuration or its environment, such as a locked state directory. */
public final class PgRegentException extends Exception {

    private static final long serialVersionUID = 1L;

    private final transient List<String> problems;

    PgRegentException(List<String> problems) {
        super(String.join("\n", problems));
        this.problems = List.copyOf(problems);
    }

    /**
     * Returns one message per problem found. A message about a configuration key names the key, its value, the error
     * and the remedy. Secrets are masked.
     */
    public List<String> problems() {
        return problems;
    }
}

package org.pgregent.config.schema;

import java.util.List;

/**
 * Thrown for an unusable configuration. The message lists all problems, one per line, each with key, value, reason and
 * remedy.
 */
public final class ConfigException extends Exception {

    private static final long serialVersionUID = 1L;

    private final transient List<String> problems;

    public ConfigException(List<String> problems) {
        super(String.join("\n", problems));
        this.problems = List.copyOf(problems);
    }

    public ConfigException(String problem) {
        this(List.of(problem));
    }

    public List<String> problems() {
        return problems;
    }
}

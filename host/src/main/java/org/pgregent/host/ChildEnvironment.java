package org.pgregent.host;

import java.util.Map;

/** Removes the agent's own variables from the environment of child processes, because they may contain passwords. */
public final class ChildEnvironment {

    private ChildEnvironment() {}

    public static void clean(Map<String, String> environment) {
        stripSecrets(environment);
        // With NOTIFY_SOCKET a child process could send sd_notify messages on behalf of the agent.
        environment.remove("NOTIFY_SOCKET");
    }

    public static void cleanForServer(Map<String, String> environment) {
        clean(environment);
        // Scripts keep these, because kubectl needs them to find the API server.
        environment.keySet().removeIf(name -> name.startsWith("KUBERNETES_"));
        String arenas = environment.remove("PG_MALLOC_ARENA_MAX");
        if (arenas != null && !arenas.isBlank()) {
            environment.put("MALLOC_ARENA_MAX", arenas);
        }
    }

    /** Removes the {@code PATRONI_*} variables, which may contain passwords, from a child process's environment. */
    public static void stripSecrets(Map<String, String> environment) {
        environment.keySet().removeIf(name -> name.startsWith("PATRONI_"));
    }
}

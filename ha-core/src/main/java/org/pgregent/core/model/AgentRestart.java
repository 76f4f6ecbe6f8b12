package org.pgregent.core.model;

import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;

/**
 * The state of {@code regentctl restart --agents}. It is part of the dynamic configuration, so that it changes
 * atomically with the pause in which the agents exit.
 *
 * @param director the member that was the leader at the beginning. Its agent directs the restart
 * @param processes the random ID of each member's agent at the beginning. It changes with each start
 * @param exiting the member whose old process is told to exit
 * @param resuming whether the director is leaving the pause; see {@link #seenBy}
 */
public record AgentRestart(
        String director, NavigableMap<String, String> processes, Optional<String> exiting, boolean resuming) {
    public static final String KEY = "regent_agent_restart";

    /**
     * The value of "pause" that the restart writes. It means the same as the value true, which every other tool writes.
     * So an operator who pauses the cluster during the restart takes the pause over.
     */
    private static final String OWN_PAUSE = "on";

    private static final String PAUSE = FlagKey.PAUSE.name();

    public static Optional<AgentRestart> in(DynamicConfig config) {
        Map<String, Object> fields = config.section(KEY);
        if (!(fields.get("director") instanceof String director)) {
            return Optional.empty();
        }
        NavigableMap<String, String> processes = new TreeMap<>();
        new DynamicConfig(fields)
                .section("processes")
                .forEach((member, process) -> processes.put(member, String.valueOf(process)));
        return Optional.of(new AgentRestart(
                director,
                processes,
                Optional.ofNullable(fields.get("exiting")).map(Object::toString),
                Boolean.TRUE.equals(fields.get("resuming"))));
    }

    public static boolean ownsPause(DynamicConfig config) {
        return in(config).isPresent() && OWN_PAUSE.equals(config.document().get(PAUSE));
    }

    /**
     * Returns the configuration that a member obeys. The director leaves the pause before the others do. Its guard is
     * therefore armed before a standby can be promoted, even if its agent dies just as the pause ends.
     */
    public static DynamicConfig seenBy(NodeName member, DynamicConfig config) {
        boolean resumesFirst = in(config)
                .filter(restart -> restart.resuming && restart.director.equals(member.value()))
                .isPresent();
        return resumesFirst && ownsPause(config) ? DynamicPatch.applied(config, Map.of(PAUSE, false)) : config;
    }

    /**
     * Returns why an operator's change must wait: it would end the pause while the primary may have no agent and no
     * guard. A patch that includes {@link #end} overrides this.
     */
    public static Optional<String> objection(DynamicConfig before, DynamicConfig after, Map<String, ?> patch) {
        boolean endsPause = FlagKey.PAUSE.in(before.document()) && !FlagKey.PAUSE.in(after.document());
        if (!endsPause || patch.containsKey(KEY)) {
            return Optional.empty();
        }
        return in(before)
                .filter(restart -> restart.exiting.equals(Optional.of(restart.director)))
                .map(restart -> "the agent of the primary " + restart.director
                        + " is being restarted, so ending the pause could give two primaries:"
                        + " wait, or start that agent."
                        + " If its PostgreSQL is down, run 'regentctl resume --force'");
    }

    public boolean tellsToExit(String process) {
        return !resuming && exiting.map(processes::get).equals(Optional.of(process));
    }

    /** Returns the patch that begins a restart, and pauses the cluster. */
    public static Map<String, Object> beginning(
            DynamicConfig config, NodeName director, Map<String, String> processes) {
        boolean pausedByOperator = FlagKey.PAUSE.in(config.document());
        return Map.of(
                PAUSE,
                pausedByOperator ? Boolean.TRUE : OWN_PAUSE,
                KEY,
                Map.of("director", director.value(), "processes", processes));
    }

    /** Returns the patch that makes this member's agent exit. */
    public static Map<String, Object> exitOf(String member) {
        return Map.of(KEY, Map.of("exiting", member));
    }

    /** Returns the patch after which the director leaves the pause. */
    public static Map<String, Object> resumptionOfDirector() {
        return Map.of(KEY, Map.of("resuming", true));
    }

    /** Returns the patch that ends the restart, and with it the pause. */
    public static Map<String, Object> endWithResumption() {
        Map<String, Object> patch = new HashMap<>(end());
        patch.put(PAUSE, null);
        return patch;
    }

    /** Returns the patch that ends the restart, and leaves any pause to the operator. */
    public static Map<String, Object> end() {
        return Collections.singletonMap(KEY, null);
    }
}

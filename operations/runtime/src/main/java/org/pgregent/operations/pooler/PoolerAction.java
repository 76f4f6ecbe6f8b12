package org.pgregent.operations.pooler;

/** The next action for the included PgBouncer. {@link #next} does no I/O; {@link IncludedPooler} runs the action. */
enum PoolerAction {
    /** Stops PgBouncer, because the pooler is disabled. */
    STOP,
    /** Only tells keep-pooler.sh to keep PgBouncer running. The clients wait on purpose until the drain ends. */
    CONFIRM_ONLY,
    /** Stops PgBouncer, so that a following {@link #START} applies the settings that it reads only at startup. */
    RESTART,
    /** Reports that the pooler cannot run with this node's settings. */
    REFUSE_SETTINGS,
    /** Waits until the leader and the TLS settings are known. */
    WAIT,
    START,
    /** Checks that PgBouncer answers, and reloads its configuration if a file has changed. */
    CHECK_AND_RELOAD;

    /**
     * The facts that one check has established so far. A fact that has not been observed yet is false.
     *
     * @param holdsClients whether a drain is in progress, and PgBouncer has passed an earlier check
     * @param startupOutdated whether PgBouncer is running with outdated settings that it reads only at startup
     * @param settingsFit whether the pooler can run safely with this node's settings
     */
    record Observations(
            boolean enabled,
            boolean holdsClients,
            boolean startupOutdated,
            boolean settingsFit,
            boolean knowsLeader,
            boolean knowsTls,
            boolean running) {

        /** Returns the facts that are known before the check queries the TLS settings and the primary. */
        static Observations beforeQueries(
                boolean enabled, boolean holdsClients, boolean startupOutdated, boolean settingsFit) {
            return new Observations(enabled, holdsClients, startupOutdated, settingsFit, false, false, false);
        }

        Observations afterStop(boolean settingsFit) {
            return beforeQueries(enabled, holdsClients, false, settingsFit);
        }

        Observations withLeaderAndTls(boolean knowsLeader, boolean knowsTls) {
            return new Observations(
                    enabled, holdsClients, startupOutdated, settingsFit, knowsLeader, knowsTls, running);
        }

        Observations withRunning(boolean running) {
            return new Observations(
                    enabled, holdsClients, startupOutdated, settingsFit, knowsLeader, knowsTls, running);
        }
    }

    static PoolerAction next(Observations seen) {
        if (!seen.enabled()) {
            return STOP;
        }
        if (seen.holdsClients()) {
            return CONFIRM_ONLY;
        }
        // The restart must not wait for the primary: an earlier version of the agent may have left unsafe settings.
        if (seen.startupOutdated()) {
            return RESTART;
        }
        if (!seen.settingsFit()) {
            return REFUSE_SETTINGS;
        }
        if (!seen.knowsLeader() || !seen.knowsTls()) {
            return WAIT;
        }
        return seen.running() ? CHECK_AND_RELOAD : START;
    }
}

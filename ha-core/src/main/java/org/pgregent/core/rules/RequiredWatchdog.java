package org.pgregent.core.rules;

import java.util.Optional;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.TaskKind;

/** With {@code watchdog.mode: required}, a node with an unusable watchdog cannot lead. The messages match Patroni's. */
final class RequiredWatchdog {

    static final String UNUSABLE = "Watchdog device is not usable";

    private RequiredWatchdog() {}

    static Optional<Decision> preventBootstrap(Situation s) {
        return s.node().guard().watchdogFailed() && s.cluster().systemId().isEmpty()
                ? s.waitBecause("waiting for leader to bootstrap: " + UNUSABLE)
                : Optional.empty();
    }

    static Optional<Decision> stepDown(Situation s) {
        if (s.node().isRunning(TaskKind.STOP)) {
            return Optional.empty();
        }
        if (s.node().mayBeWritable()) {
            // The lease is still valid, so there is time for a fast shutdown, which sends all WAL to the standbys.
            return s.start(
                    Fencing.stopHarderAfterFailure(s),
                    "Demoting self because watchdog could not be activated" + s.lastFailure(TaskKind.STOP));
        }
        return s.iLead()
                ? s.releaseKey(
                        s.postgres().shutdownCheckpoint(),
                        "Not promoting self because watchdog could not be activated",
                        s.lettingOthersRace())
                : Optional.empty();
    }
}

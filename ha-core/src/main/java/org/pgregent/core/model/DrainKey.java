package org.pgregent.core.model;

import java.time.Duration;

/**
 * The /regent_drain key. While it exists, poolers and cooperating clients hold new transactions, because the leader is
 * about to stop PostgreSQL. The deadline is a duration from when each agent first sees the key, so that clocks do not
 * matter.
 *
 * @param timeout how long the leader waits for running transactions
 */
public record DrainKey(String leader, Duration timeout) {

    public static final Duration TIMEOUT_MAX = Duration.ofSeconds(60);
}

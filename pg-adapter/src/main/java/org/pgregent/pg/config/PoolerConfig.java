package org.pgregent.pg.config;

import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * One entry of {@code regent.poolers}.
 *
 * @param console the pooler's administration console
 * @param target the load balancer through which the pooler reaches the primary
 * @param databasesFile a file of the pooler's configuration in which the agent maintains the primary's address
 */
public record PoolerConfig(Server console, Optional<Server> target, Optional<Path> databasesFile) {

    /** The settings of the drain in the {@code regent} section. */
    public record Drain(Duration timeout, List<PoolerConfig> poolers) {}

    /** A parsed libpq connection string. {@code options} holds all of its keywords, including the passwords. */
    public record Server(ConnInfo address, Map<String, String> options) {

        /** @throws IllegalArgumentException if the text is malformed; the message does not contain the text */
        public static Server parse(String text, Map<String, String> defaults) {
            Map<String, String> options = ConnInfo.parameters(text);
            Map<String, String> all = new LinkedHashMap<>(defaults);
            all.putAll(options);
            return new Server(ConnInfo.of(all), options);
        }

        @Override
        public String toString() {
            return address.host() + ":" + address.port();
        }
    }
}

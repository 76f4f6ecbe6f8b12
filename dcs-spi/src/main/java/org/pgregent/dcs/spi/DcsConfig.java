package org.pgregent.dcs.spi;

import static java.util.Objects.requireNonNull;

import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;

/**
 * The configuration from which a {@link DcsProvider} opens a connection.
 *
 * @param section the name of the configuration section, for use in error messages
 * @param settings the content of the section as parsed from YAML: maps, lists, strings, numbers and booleans
 * @param nodeName the unique name of this node
 * @param stateDir a private directory (mode 0700) in which the provider may keep small files across restarts of the
 *     agent
 * @param ttl the lease ttl that the caller will request
 */
public record DcsConfig(String section, Map<String, Object> settings, String nodeName, Path stateDir, Duration ttl) {

    public DcsConfig {
        requireNonNull(section, "section");
        settings = Map.copyOf(settings);
        requireNonNull(nodeName, "nodeName");
        requireNonNull(stateDir, "stateDir");
        requireNonNull(ttl, "ttl");
    }
}

package org.pgregent.dcs.spi;

import static java.util.Objects.requireNonNull;

import java.net.URI;
import java.time.Duration;
import java.util.List;

/**
 * An entry in a {@link ServiceRegistry}, which clients can discover by name and tag.
 *
 * @param id the identifier, unique within the registry
 * @param name the name that clients search for; several services may share it
 * @param host the host to which clients connect
 * @param tags the tags, in order; the DCS plug-in may prepend tags from its configuration
 * @param check the health check URL, which the DCS polls with GET; a 2xx status means healthy
 * @param forgottenAfter how long the health check may fail before the DCS deregisters the service
 */
public record Service(
        String id, String name, String host, int port, List<String> tags, URI check, Duration forgottenAfter) {

    public Service {
        requireNonNull(id, "id");
        requireNonNull(name, "name");
        requireNonNull(host, "host");
        tags = List.copyOf(tags);
        requireNonNull(check, "check");
        requireNonNull(forgottenAfter, "forgottenAfter");
    }
}

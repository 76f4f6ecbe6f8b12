package org.pgregent.jdbc;

import java.net.URI;

/**
 * A member of a cluster, as the agents report it.
 *
 * <pre>{@code
 * Member primary = cluster.awaitPrimary(Duration.ofSeconds(60));
 * String url = "jdbc:postgresql://" + primary.address() + "/app";
 * }</pre>
 *
 * @param name the member's name
 * @param host the host of its PostgreSQL server
 * @param port the port of its PostgreSQL server
 * @param restUri the base URI of its REST API
 * @param leader whether it holds the leader key; a new leader accepts writes only after its promotion
 * @param state its state as in {@code GET /cluster}, such as {@code running}, {@code streaming} or {@code stopped}
 */
public record Member(String name, String host, int port, URI restUri, boolean leader, String state) {

    /** Returns {@code host:port} of the PostgreSQL server, with an IPv6 address in brackets. */
    public String address() {
        return (host.contains(":") && !host.startsWith("[") ? "[" + host + "]" : host) + ":" + port;
    }
}

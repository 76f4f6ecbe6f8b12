package org.pgregent.core.agent;

import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.cluster.MemberFields;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.Tags;

/**
 * What this node's own configuration says that the agent needs.
 *
 * @param basePath such as {@code /service/main}
 * @param connUrl such as {@code postgres://10.0.0.1:5432/postgres}, published
 * @param proxyUrl the same by way of a proxy, published if there is one
 * @param apiUrl such as {@code http://10.0.0.1:8008/patroni}, published
 * @param bootstrapConfig {@code bootstrap.dcs}; empty if there is no {@code bootstrap} section, and then this node never
 *     makes a cluster
 * @param cachedConfig the dynamic configuration as last seen before this agent started
 * @param shortestTtl no smaller ttl is used: Patroni's 20 s, unless this node's configuration allows less
 * @param postgresql own values that win over those of the cluster's section {@code postgresql}
 */
public record LocalNode(
        String scope,
        NodeName name,
        String basePath,
        String connUrl,
        Optional<String> proxyUrl,
        String apiUrl,
        Tags tags,
        Optional<Map<String, Object>> bootstrapConfig,
        Optional<Map<String, Object>> cachedConfig,
        Duration shortestTtl,
        Map<String, Object> postgresql) {

    /** Without a proxy, and without own values that win over the cluster's. */
    public LocalNode(
            String scope,
            NodeName name,
            String basePath,
            String connUrl,
            String apiUrl,
            Tags tags,
            Optional<Map<String, Object>> bootstrapConfig,
            Optional<Map<String, Object>> cachedConfig,
            Duration shortestTtl) {
        this(
                scope,
                name,
                basePath,
                connUrl,
                Optional.empty(),
                apiUrl,
                tags,
                bootstrapConfig,
                cachedConfig,
                shortestTtl,
                Map.of());
    }

    /** The same node with other tags and own values: all that its rules see change while an agent runs. */
    LocalNode with(Tags newTags, Map<String, Object> newPostgresql) {
        return new LocalNode(
                scope,
                name,
                basePath,
                connUrl,
                proxyUrl,
                apiUrl,
                newTags,
                bootstrapConfig,
                cachedConfig,
                shortestTtl,
                newPostgresql);
    }

    MemberFields.Addresses addresses() {
        return new MemberFields.Addresses(connUrl, proxyUrl, apiUrl);
    }

    LocalNode postgresAt(String newConnUrl, Optional<String> newProxyUrl) {
        return new LocalNode(
                scope,
                name,
                basePath,
                newConnUrl,
                newProxyUrl,
                apiUrl,
                tags,
                bootstrapConfig,
                cachedConfig,
                shortestTtl,
                postgresql);
    }

    LocalNode reachedAt(String newApiUrl) {
        return new LocalNode(
                scope,
                name,
                basePath,
                connUrl,
                proxyUrl,
                newApiUrl,
                tags,
                bootstrapConfig,
                cachedConfig,
                shortestTtl,
                postgresql);
    }

    public LocalNode {
        requireNonNull(scope, "scope");
        requireNonNull(name, "name");
        requireNonNull(basePath, "basePath");
        requireNonNull(connUrl, "connUrl");
        requireNonNull(proxyUrl, "proxyUrl");
        requireNonNull(apiUrl, "apiUrl");
        requireNonNull(tags, "tags");
        requireNonNull(bootstrapConfig, "bootstrapConfig");
        requireNonNull(cachedConfig, "cachedConfig");
        postgresql = Map.copyOf(postgresql);
    }
}

package org.pgregent.core.agent;

import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.cluster.MemberFields;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.Tags;

/**
 * The parts of the node's local configuration that the agent needs.
 *
 * @param basePath the cluster's DCS path, such as {@code /service/main}
 * @param bootstrapConfig {@code bootstrap.dcs}; empty without a {@code bootstrap} section, which disables bootstrap
 * @param cachedConfig the dynamic configuration as last seen before this agent started
 * @param shortestTtl the minimum ttl: Patroni's 20 s, unless the local configuration allows less
 * @param postgresql local values that override the {@code postgresql} section of the dynamic configuration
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

    /** Returns a copy with new tags and local overrides, the only reloadable settings that affect HA decisions. */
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

    LocalNode withPostgresUrls(String newConnUrl, Optional<String> newProxyUrl) {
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

    LocalNode withApiUrl(String newApiUrl) {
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
        postgresql = Map.copyOf(postgresql);
    }
}

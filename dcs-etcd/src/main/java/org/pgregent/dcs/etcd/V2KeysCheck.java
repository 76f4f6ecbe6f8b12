package org.pgregent.dcs.etcd;

import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsUnavailableException;

/**
 * Refuses the {@code etcd} section if the cluster is stored in etcd's v2 keys. Patroni uses the v2 API with that
 * section, and v2 keys are invisible through v3, so this agent would elect a second leader.
 */
final class V2KeysCheck {

    private static final String STEPS = " pgregent uses only the v3 API. To move a Patroni cluster there: (1) run"
            + " 'patronictl pause --wait'; (2) on every node, rename the section etcd to etcd3 and restart Patroni;"
            + " (3) run 'patronictl resume'. If the cluster uses v3 already, rename this node's section etcd to etcd3";

    private static final String KEY_NOT_FOUND = "\"errorCode\":100,";

    private final Endpoints endpoints;
    private final HttpPages pages;
    private final Set<String> checked = ConcurrentHashMap.newKeySet();

    V2KeysCheck(Endpoints endpoints, HttpPages pages) {
        this.endpoints = endpoints;
        this.pages = pages;
    }

    boolean hasPassed(String prefix) {
        return checked.contains(prefix);
    }

    /** Checks each prefix until it has passed once. */
    void requireNoV2Keys(String prefix, boolean hasV3Keys, DcsDeadline deadline) throws DcsException {
        if (!hasPassed(prefix)) {
            check(prefix, hasV3Keys, deadline);
            checked.add(prefix);
        }
    }

    private void check(String prefix, boolean hasV3Keys, DcsDeadline deadline) throws DcsException {
        List<Endpoint> servers = endpoints.all(deadline);
        List<String> failures = new ArrayList<>();
        boolean mayServeV2 = false;
        long timeoutNanos = deadline.leftNanos() / servers.size();
        for (Endpoint server : servers) {
            Optional<HttpPages.Page> page = get(server, prefix, timeoutNanos);
            if (page.isEmpty()) {
                failures.add(server + ": no response");
            } else if (page.get().status() == 200) {
                // Keys without a TTL stay behind after a move to v3. Keys with one show that an agent still uses v2.
                if (hasV3Keys && !page.get().text().contains("\"expiration\":\"")) {
                    return;
                }
                throw new DcsRefusedException(
                        "the cluster " + prefix + " exists in the v2 keys of etcd at " + server + ", but" + STEPS);
            } else if (page.get().text().contains(KEY_NOT_FOUND)) {
                return;
            } else if (page.get().status() != 404) {
                failures.add(server + ": HTTP status " + page.get().status());
                mayServeV2 = true;
            }
        }
        // Any other 404 means that the server has no v2 API. A cluster that runs on v3 must be able to start while
        // some servers are down.
        if (!failures.isEmpty() && (mayServeV2 || !hasV3Keys || failures.size() == servers.size())) {
            throw new DcsUnavailableException("could not check whether the cluster " + prefix
                    + " exists in etcd's v2 keys " + failures + ";" + STEPS);
        }
    }

    private Optional<HttpPages.Page> get(Endpoint server, String prefix, long nanos) throws DcsException {
        String path = URLEncoder.encode(prefix, StandardCharsets.UTF_8)
                .replace("%2F", "/")
                .replace("+", "%20");
        try {
            return pages.get(server, "/v2/keys" + path + "?recursive=true", Duration.ofNanos(Math.max(1, nanos)));
        } catch (InterruptedException e) {
            throw DcsDeadline.interrupted(e, "etcd");
        }
    }
}

package org.pgregent.dcs.etcd;

import io.etcd.jetcd.cluster.MemberListResponse;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Discovers further etcd members and checks the etcd version in the background, so that no DCS call waits for it. */
final class BackgroundDiscovery {

    private static final Logger LOG = LoggerFactory.getLogger(BackgroundDiscovery.class);
    private static final Duration TIMEOUT = Duration.ofSeconds(5);
    private static final Pattern VERSION = Pattern.compile("\"etcdserver\":\\s*\"((\\d+)\\.(\\d+)\\.(\\d+)[^\"]*)\"");

    /** The etcd versions already logged. Static, so that each is logged once per process, not per connection. */
    private static final Set<String> LOGGED_VERSIONS = ConcurrentHashMap.newKeySet();

    private final EtcdSettings settings;
    private final Endpoints endpoints;
    private final Calls calls;
    private final HttpPages pages;
    private final Executor background;
    private final AtomicBoolean started = new AtomicBoolean();

    BackgroundDiscovery(EtcdSettings settings, Endpoints endpoints, Calls calls, HttpPages pages, Executor background) {
        this.settings = settings;
        this.endpoints = endpoints;
        this.calls = calls;
        this.pages = pages;
        this.background = background;
    }

    /** Starts the first discovery. Called after each successful read, when etcd is known to be reachable. */
    void startOnce() {
        if (!started.getAndSet(true)) {
            inBackground(this::checkVersion);
            inBackground(this::discoverMembers);
        }
    }

    void refresh() {
        endpoints.refresh();
        inBackground(this::discoverMembers);
    }

    private void inBackground(Runnable step) {
        try {
            background.execute(step);
        } catch (RejectedExecutionException closed) {
            LOG.debug("Skipping etcd discovery because the DCS client is closed");
        }
    }

    private void discoverMembers() {
        if (!settings.discoversMembers()) {
            return;
        }
        try {
            MemberListResponse list = calls.call(
                    Calls.Kind.READ, "list etcd's members", DcsDeadline.in(TIMEOUT), client -> client.getClusterClient()
                            .listMember());
            List<Endpoint> members = new ArrayList<>();
            list.getMembers().forEach(member -> member.getClientURIs()
                    .forEach(uri -> endpoint(uri).ifPresent(members::add)));
            endpoints.updateMembers(members);
        } catch (DcsException | Calls.LeaseGoneException e) {
            LOG.debug("Could not list the etcd members; continuing with the servers known so far", e);
            // Clear the flag, so that the next successful DCS read starts the discovery again.
            started.set(false);
        }
    }

    private static Optional<Endpoint> endpoint(URI uri) {
        try {
            return Optional.of(Endpoint.of(uri));
        } catch (IllegalArgumentException e) {
            LOG.debug("Ignoring the unusable client URL {} of an etcd member", uri, e);
            return Optional.empty();
        }
    }

    private void checkVersion() {
        try {
            for (Endpoint server : endpoints.all(DcsDeadline.in(TIMEOUT))) {
                Optional<HttpPages.Page> page = pages.get(server, "/version", TIMEOUT);
                Matcher version = VERSION.matcher(page.map(HttpPages.Page::text).orElse(""));
                if (version.find()) {
                    logVersion(
                            version.group(1),
                            Integer.parseInt(version.group(2)),
                            Integer.parseInt(version.group(3)),
                            Integer.parseInt(version.group(4)));
                    return;
                }
            }
        } catch (DcsException e) {
            LOG.debug("Could not determine the etcd version", e);
        } catch (InterruptedException closed) {
            Thread.currentThread().interrupt();
        }
    }

    private void logVersion(String version, int major, int minor, int patch) {
        if (!LOGGED_VERSIONS.add(version)) {
            return;
        }
        LOG.info("The DCS configured in section {} runs etcd {}", settings.section(), version);
        if (hasLeaseRevocationBug(major, minor, patch)) {
            LOG.warn(
                    "Version {} of etcd has a known bug (etcd #15247):"
                            + " an etcd leader whose disk or CPU stalls for longer than ttl"
                            + " may revoke leases that were renewed with its successor;"
                            + " upgrade to 3.4.31, 3.5.13, 3.6.0 or"
                            + " later",
                    version);
        }
    }

    static boolean hasLeaseRevocationBug(int major, int minor, int patch) {
        return major == 3 && (minor < 4 || (minor == 4 && patch < 31) || (minor == 5 && patch < 13));
    }
}

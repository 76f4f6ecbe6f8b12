package org.pgregent.dcs.zookeeper.embedded;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import org.apache.zookeeper.KeeperException;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.dcs.zookeeper.ServerStatus;
import org.pgregent.dcs.zookeeper.ZooKeeperTls;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Changes the membership of the running ensemble, one server at a time, to match the configured server list with the
 * highest {@code servers_version}. See {@code docs/adr/0009-growing-the-quorum.md}.
 */
public final class QuorumMembership {

    private static final Logger LOG = LoggerFactory.getLogger(QuorumMembership.class);

    private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(2);
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(10);

    /** The server list with which the embedded server starts or, if {@code view} is empty, why it must not start. */
    record StartDecision(Optional<QuorumView> view, boolean mayBootstrap, String reason) {

        private static StartDecision with(QuorumView view) {
            return new StartDecision(Optional.of(view), false, "");
        }

        private static StartDecision refused(String reason) {
            return new StartDecision(Optional.empty(), false, reason);
        }
    }

    enum State {
        /** The server is a voting member, and no reconfiguration is pending. */
        SETTLED,
        /** The membership has not been checked yet, or a reconfiguration is pending. */
        PENDING,
        REMOVED
    }

    private static final Set<KeeperException.Code> TRANSIENT = Set.of(
            KeeperException.Code.BADVERSION,
            KeeperException.Code.CONNECTIONLOSS,
            KeeperException.Code.NEWCONFIGNOQUORUM,
            KeeperException.Code.NODEEXISTS,
            KeeperException.Code.OPERATIONTIMEOUT,
            KeeperException.Code.RECONFIGINPROGRESS,
            KeeperException.Code.REQUESTTIMEOUT,
            KeeperException.Code.SESSIONEXPIRED,
            KeeperException.Code.SESSIONMOVED);

    private final EmbeddedSettings settings;
    private final Optional<ZooKeeperTls> tls;
    private final QuorumFiles files;
    private final WantedServers configured;
    private String lastError = "";

    QuorumMembership(EmbeddedSettings settings, Optional<ZooKeeperTls> tls) {
        this.settings = settings;
        this.tls = tls;
        this.files = new QuorumFiles(settings.dataDir(), settings.dataDir());
        this.configured = WantedServers.configured(settings);
    }

    /**
     * Decides how the server starts. It uses its stored membership if that includes itself and the last start did not
     * fail; otherwise it queries the running ensemble. It may bootstrap a new ensemble only if none is running and
     * {@code servers_version} is 1.
     */
    StartDecision start(boolean lastStartFailed) throws IOException, InterruptedException {
        Optional<QuorumView> stored = files.stored().map(view -> view.withClientPortsOf(settings));
        boolean member = stored.map(view -> view.contains(settings.id())).orElse(false);
        if (member && !lastStartFailed) {
            return StartDecision.with(stored.get());
        }
        if (stored.isEmpty() && files.hasData() && !lastStartFailed) {
            // An earlier pgregent version wrote this data without a server list, so use the configured list.
            return StartDecision.with(QuorumView.configured(settings));
        }
        List<HostPort> serving = settings.clientHosts().stream()
                .filter(server -> !server.equals(settings.own().client()))
                .filter(server -> ServerStatus.of(server, tls, PROBE_TIMEOUT) == ServerStatus.SERVING)
                .toList();
        if (!serving.isEmpty()) {
            return startFromRunningQuorum(serving, stored);
        }
        if (member) {
            return StartDecision.with(stored.get());
        }
        if (stored.isPresent()) {
            return StartDecision.refused("this server was removed from the quorum,"
                    + " and no other server is available to check whether it was added again");
        }
        if (settings.serversVersion() > 1 && !files.hasData() && !Files.exists(files.voteOverrideFile())) {
            return StartDecision.refused(
                    "this server has no data, and no other server is serving requests; servers_version is "
                            + settings.serversVersion()
                            + ", so it waits for the existing quorum (to bootstrap a new quorum,"
                            + " set servers_version to 1; if too many servers are"
                            + " permanently lost, run: touch " + files.voteOverrideFile() + ")");
        }
        return new StartDecision(Optional.of(QuorumView.configured(settings)), true, "");
    }

    private StartDecision startFromRunningQuorum(List<HostPort> serving, Optional<QuorumView> stored)
            throws InterruptedException {
        try (QuorumClient client = QuorumClient.connect(settings, tls, serving, REQUEST_TIMEOUT)) {
            QuorumView running = client.view();
            if (running.contains(settings.id())) {
                boolean storedIsCurrent = stored.map(
                                view -> view.contains(settings.id()) && view.version() >= running.version())
                        .orElse(false);
                return StartDecision.with(storedIsCurrent ? stored.get() : uncommitted(running));
            }
            Optional<WantedServers> wanted = client.wanted();
            if (!wanted.map(this::mayJoin).orElse(false)) {
                return StartDecision.refused("the quorum's server list is "
                        + wanted.map(WantedServers::toString)
                                .orElse(running.voters().toString())
                        + ", but the local configuration has " + configured
                        + ": to add this server, first add it (and no other) to"
                        + " servers and increment servers_version on a node that"
                        + " is in the quorum, restart the agent there, and then use the same settings here");
            }
            LOG.info("Embedded ZooKeeper server {} is joining the quorum {}", settings.id(), running.voters());
            return StartDecision.with(
                    uncommitted(running.with(settings.id(), settings.line(settings.id(), "observer"))));
        } catch (IOException | KeeperException e) {
            return StartDecision.refused("could not read the server list from the running quorum: " + e.getMessage());
        }
    }

    /** Returns the server list with version 0, which marks it as not yet confirmed by the ZooKeeper leader. */
    private static QuorumView uncommitted(QuorumView view) {
        return new QuorumView(0, view.servers());
    }

    /**
     * Returns whether this server may join the running ensemble: an existing server must already have published the
     * same server list in ZooKeeper. Without this rule, the first server's configuration could still list only itself.
     * After losing its disk, that server would bootstrap a second ensemble, which would allow two primaries.
     */
    private boolean mayJoin(WantedServers wanted) {
        return configured.ids().contains(settings.id()) && configured.isSameAs(wanted);
    }

    /** Returns the desired server list to assume if ZooKeeper stores none: the current voters, as version 1. */
    private static WantedServers initialServers(QuorumView running) {
        return new WantedServers(1, new TreeSet<>(running.voters()), -1);
    }

    /** Adds or removes at most one server. Call this only while the local server serves requests. */
    State reconcile() throws InterruptedException {
        try (QuorumClient client = QuorumClient.connect(settings, tls, settings.clientHosts(), REQUEST_TIMEOUT)) {
            QuorumView running = client.view();
            WantedServers wanted = agreeOnList(client, running);
            for (int id : running.voters()) {
                if (!wanted.ids().contains(id)) {
                    LOG.info(
                            "Removing ZooKeeper server {} from the quorum {} to match the configured server list {}",
                            id,
                            running.voters(),
                            wanted);
                    client.change(running, running.without(id));
                    return State.PENDING;
                }
            }
            if (!wanted.ids().contains(settings.id())) {
                return State.REMOVED;
            }
            if (!running.voters().contains(settings.id())) {
                LOG.info(
                        "Adding ZooKeeper server {} to the quorum {} to match the configured server list {}",
                        settings.id(),
                        running.voters(),
                        wanted);
                client.change(running, running.with(settings.id(), settings.line(settings.id(), "participant")));
                return State.PENDING;
            }
            return State.SETTLED;
        } catch (IOException | KeeperException e) {
            logFailure(e);
            return State.PENDING;
        }
    }

    /**
     * Applies the configured list from outside the agents; see {@link org.pgregent.dcs.spi.DcsProvider#applyServers}.
     * The key store for TLS is written to {@code directory}, because the server's data directory belongs to the agent.
     */
    public static Set<Integer> apply(EmbeddedSettings settings, Path directory) throws DcsException {
        QuorumMembership membership = new QuorumMembership(
                settings, settings.tls().map(given -> new ZooKeeperTls(given, directory, "membership-tls")));
        try (QuorumClient client =
                QuorumClient.connect(settings, membership.tls, settings.clientHosts(), REQUEST_TIMEOUT)) {
            QuorumView running = client.view();
            WantedServers wanted = membership.agreeOnList(client, running);
            if (!wanted.isSameAs(membership.configured)) {
                throw new DcsRefusedException("the quorum's server list is " + wanted + " and cannot be changed to "
                        + membership.configured + ": copy the newest list to this node's configuration");
            }
            for (int id : running.voters()) {
                if (!wanted.ids().contains(id)) {
                    client.change(running, running.without(id));
                    return running.without(id).voters();
                }
            }
            return running.voters();
        } catch (KeeperException.NewConfigNoQuorum e) {
            throw new DcsUnavailableException(
                    "too few of the servers " + membership.configured.ids() + " are running: start them", e);
        } catch (IOException | KeeperException e) {
            throw new DcsIndeterminateException(String.valueOf(e.getMessage()), e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new DcsIndeterminateException("interrupted", e);
        }
    }

    /** Logs transient and repeated errors only at debug level, because the next check retries. */
    private void logFailure(Exception e) {
        boolean hasTransientCode = e instanceof KeeperException k && TRANSIENT.contains(k.code());
        boolean isTransient = e instanceof IOException || hasTransientCode;
        if (isTransient || String.valueOf(e.getMessage()).equals(lastError)) {
            LOG.debug("Could not check or change the ZooKeeper quorum's server list; retrying", e);
            return;
        }
        lastError = String.valueOf(e.getMessage());
        LOG.error("Could not change the ZooKeeper quorum's server list; will keep retrying: {}", lastError);
    }

    /**
     * Returns the desired server list. If the locally configured list is newer and differs by at most one server, it
     * first replaces the list stored in ZooKeeper.
     */
    private WantedServers agreeOnList(QuorumClient client, QuorumView running)
            throws KeeperException, InterruptedException {
        Optional<WantedServers> known = client.wanted();
        WantedServers wanted = known.orElse(initialServers(running));
        if (configured.version() < wanted.version()) {
            LOG.warn(
                    "The configured ZooKeeper server list, {}, is older than the quorum's, {}:"
                            + " update this node's configuration,"
                            + " or the node may bootstrap a separate quorum after losing its disk",
                    configured,
                    wanted);
        } else if (configured.version() == wanted.version() && !configured.isSameAs(wanted)) {
            LOG.error(
                    "Ignoring the configured ZooKeeper server list {}, which differs from the quorum's"
                            + " list {} but has the same version: raise servers_version with each change",
                    configured,
                    wanted);
        } else if (configured.version() > wanted.version() && configured.differenceTo(wanted) > 1) {
            LOG.error(
                    "Ignoring the configured ZooKeeper server list {}, which differs from"
                            + " the quorum's list {} by more than one server: change one at a time",
                    configured,
                    wanted);
        } else if (configured.version() > wanted.version() || known.isEmpty()) {
            client.replaceWanted(known, configured);
            return configured;
        }
        return wanted;
    }
}

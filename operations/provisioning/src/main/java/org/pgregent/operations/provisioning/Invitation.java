package org.pgregent.operations.provisioning;

import java.io.IOException;
import java.net.ServerSocket;
import java.net.Socket;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.MessageDigest;
import java.security.PublicKey;
import java.security.spec.X509EncodedKeySpec;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.pgregent.admin.Admin;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.ClusterMembers;
import org.pgregent.admin.model.HealthCode;
import org.pgregent.admin.model.MemberStatus;
import org.pgregent.config.ClientConfig;
import org.pgregent.config.ServerList;
import org.pgregent.core.cluster.RecoveryJson;
import org.pgregent.core.model.Conversions;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.QuorumRecovery;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.host.Deadline;
import org.pgregent.host.net.Handshakes;
import org.pgregent.pg.config.PoolerSettings;

/**
 * The inviter's side of the join protocol, which a rotation uses too. Background threads only authenticate connections.
 * All other work happens in the caller's thread.
 */
public final class Invitation implements AutoCloseable {

    private static final Duration START_TIMEOUT = Duration.ofMinutes(5);

    /** The lag of a standby that streams varies by less. */
    private static final long CATCH_UP_BYTES = 256 << 20;

    private static final Duration POLL = Duration.ofMillis(500);

    /** @param lifetime how long the token is valid */
    public record Options(int port, Duration lifetime, Listener listener) {
        public static final int PORT = 8007;
        public static final Duration LIFETIME = Duration.ofMinutes(30);
    }

    /** Shows the invitation to the operator. */
    public interface Listener {
        /** @param machines says which machines need the token, such as "the other machine" */
        void showToken(Token token, String machines) throws IOException;

        /** Any thread may call this, and the text may come from another machine. */
        void report(String text);
    }

    /** A check that throws to reject a node. */
    interface Admission {
        void check(Node node) throws IOException;
    }

    /** A condition for the end of the startup. */
    interface Goal {
        boolean isReached(ClusterMembers state) throws SetupException;
    }

    private record Guest(Channel channel, Channel.Hello hello) {
        Node node() {
            return hello.node();
        }
    }

    private interface GuestCheck {
        void check(Guest guest) throws IOException;
    }

    private final Authority ca;
    private final ClusterSettings settings;
    private final Listener listener;
    private final Token token;
    private final ServerSocket server;
    private final Handshakes handshakes = new Handshakes(Duration.ofMillis(Channel.HELLO_MILLIS), Set::of);
    private final BlockingQueue<Guest> arrivals = new LinkedBlockingQueue<>();
    private final List<Guest> guests = new ArrayList<>();
    private final Map<Node, Resources> resources = new HashMap<>();
    private DynamicConfig running = new DynamicConfig(Map.of());
    private List<QuorumRecovery> recoveries = List.of();
    private Platform needed = Platform.withoutExtensions();
    private String progress = "";

    public Invitation(String address, Options options, Authority ca, ClusterSettings settings)
            throws GeneralSecurityException, IOException {
        this.listener = options.listener();
        this.ca = ca;
        this.settings = settings;
        // The inviter identifies itself with a temporary CA whose key exists only in this process. Even a machine that
        // has the cluster's CA key therefore cannot pose as the inviter.
        Authority own = Authority.create("invitation");
        this.token = Token.create(new HostPort(address, options.port()), own.certificate(), options.lifetime());
        this.server = Channel.listen(token.inviter(), own);
    }

    /** Returns the files of the inviting node itself. */
    Map<String, String> filesOf(Node own, ServerList servers, NodeFiles.Layout layout)
            throws GeneralSecurityException, IOException {
        return NodeFiles.withNewKey(own, ca, settings, servers, layout);
    }

    public Token token() {
        return token;
    }

    private static void inBackground(Runnable work) {
        Thread thread = new Thread(work, "invitation");
        thread.setDaemon(true);
        thread.start();
    }

    private void accept() {
        try {
            while (true) {
                Socket socket = server.accept();
                handshakes.start(socket, socket.getInetAddress(), () -> authenticate(new Channel(socket)));
            }
        } catch (IOException closed) {
            // The invitation is over.
        }
    }

    private void authenticate(Channel channel) {
        try {
            Channel.Hello hello = channel.receiveHello();
            // Constant-time comparison, against timing attacks.
            if (!MessageDigest.isEqual(token.secret(), hello.secret())) {
                listener.report("Rejected a wrong token from " + channel.peer() + ".");
                channel.fail("the token is wrong or belongs to an earlier invitation: copy the newest one");
            } else if (token.isExpired()) {
                channel.fail(expired());
            } else {
                arrivals.add(new Guest(channel, hello));
            }
        } catch (IOException e) {
            channel.fail("the request is invalid: install the same version of pgregent on all machines");
        }
    }

    private String expired() {
        return "the token expired at " + token.expiry() + ": repeat the command that printed it";
    }

    /**
     * Shows the token and waits until {@code count} new machines have passed all checks. A machine that fails a check
     * or disconnects does not use the token up.
     */
    List<Node> gather(int count, List<HostPort> ownEndpoints, Admission admission)
            throws IOException, InterruptedException {
        String machines = count == 1 ? "the other machine" : "each of the other " + count + " machines";
        return gather(count, machines, guest -> {
            admission.check(guest.node());
            List<HostPort> mustReach = new ArrayList<>(ownEndpoints);
            nodes().forEach(other -> mustReach.addAll(other.endpoints()));
            guest.channel()
                    .send(new Channel.Offer(
                            settings.postgresVersion(),
                            mustReach,
                            running.section(PoolerSettings.KEY),
                            RecoveryJson.text(recoveries)));
            Resources offered = guest.channel().receive(Resources.class);
            Platform platform = guest.channel().receive(Platform.class);
            if (!guest.node().witness()) {
                requireFit(offered, guest.node());
                needed.requireOn(guest.node().name(), platform);
                resources.put(guest.node(), offered);
            }
            Channel.requireReachable(token.inviter().host(), guest.node().endpoints());
        });
    }

    /** Shows the token and waits for the machines with these names, which already belong to the cluster. */
    public List<Node> gatherMembers(List<String> names) throws IOException, InterruptedException {
        return gather(names.size(), String.join(" and ", names), guest -> {
            if (!names.contains(guest.node().name())) {
                throw new SetupException(
                        guest.node().name() + " is not among the machines that this rotation waits for: " + names);
            }
        });
    }

    private List<Node> gather(int count, String machines, GuestCheck check) throws IOException, InterruptedException {
        if (count > 0) {
            inBackground(this::accept);
            listener.showToken(token, machines);
        }
        while (guests.size() < count) {
            if (token.isExpired()) {
                throw new SetupException(expired() + ". Nothing was changed");
            }
            Guest guest = arrivals.poll(1, TimeUnit.SECONDS);
            // This report also detects machines that have left, before the new one is compared with them.
            report("Waiting for the other machines: " + guests.size() + " of " + count + " have joined.");
            if (guest != null) {
                admit(guest, check);
            }
        }
        return nodes();
    }

    /**
     * Sets the history of 'regent recover' runs that is sent to joining nodes. With it, a new node can recognize the
     * machines that those runs removed from the cluster.
     */
    public void passOn(List<QuorumRecovery> history) {
        recoveries = history;
    }

    /** Admits only machines that can run this configuration. */
    public void requireFitFor(DynamicConfig config) {
        running = config;
    }

    /** Admits only database nodes that have this architecture and these extensions. */
    void requirePlatform(Platform platform) {
        needed = platform;
    }

    private void requireFit(Resources offered, Node node) throws SetupException {
        Object buffers = new DynamicConfig(running.section("postgresql"))
                .section("parameters")
                .getOrDefault("shared_buffers", 0);
        if (Conversions.integer(buffers, "8kB").orElse(0L) > offered.memory() / 8192) {
            throw new SetupException(("%s has %s MB of memory, but shared_buffers is %s:"
                            + " use a larger machine, or lower shared_buffers with 'regentctl edit-config'")
                    .formatted(node.name(), offered.memory() >> 20, buffers));
        }
    }

    /** Returns the resources, such as memory, that all database nodes have at least, including this machine. */
    public Resources sharedWith(Resources own) {
        return nodes().stream()
                .filter(resources::containsKey)
                .map(resources::get)
                .reduce(own, Resources::sharedWith);
    }

    private List<Node> nodes() {
        return guests.stream().map(Guest::node).toList();
    }

    private void admit(Guest guest, GuestCheck check) {
        Node node = guest.node();
        try {
            node.requireNewIn(Node.serversOf(nodes()));
            check.check(guest);
            guests.add(guest);
            listener.report(node.name() + " (" + node.address() + ") has joined from "
                    + guest.channel().peer() + (node.witness() ? " as a witness." : "."));
        } catch (IOException e) {
            listener.report(node.name() + " could not join: " + Channel.describe(e));
            guest.channel().fail(Channel.describe(e));
        }
    }

    /** Shows the text on all machines if it is new, and forgets the machines that have disconnected. */
    public void report(String text) {
        if (!text.equals(progress)) {
            progress = text;
            listener.report(text);
        }
        for (Guest guest : List.copyOf(guests)) {
            try {
                guest.channel().request(new Channel.Progress(text));
            } catch (IOException e) {
                listener.report("The command on " + guest.node().name() + " has exited.");
                guest.channel().close();
                guests.remove(guest);
            }
        }
    }

    /**
     * Sends the secrets and certificates. The machines write their files, and delete them unless {@link #start}
     * follows.
     */
    public void install(ServerList servers) throws GeneralSecurityException, IOException {
        for (Guest guest : guests) {
            PublicKey key = KeyFactory.getInstance("EC")
                    .generatePublic(new X509EncodedKeySpec(guest.hello().publicKey()));
            try {
                guest.channel().request(NodeFiles.installation(guest.node(), key, ca, settings, servers));
            } catch (IOException e) {
                throw new SetupException(guest.node().name() + " could not write its files: " + Channel.describe(e)
                        + ". Nothing was changed; repeat the commands on all machines");
            }
        }
    }

    /**
     * Lets the machines start their agents. If one machine fails, the others are still notified, so that they do not
     * keep waiting.
     */
    public void start() {
        for (Guest guest : guests) {
            try {
                guest.channel().send(new Channel.Start());
            } catch (IOException e) {
                guest.channel().close();
            }
        }
    }

    /**
     * Performs a step of a rotation on all machines at once, including this one, and returns the results by node name.
     * Fails if fewer than {@code expected} other machines are still connected.
     */
    public Map<String, String> perform(Channel.Perform step, NodeRotation own, int expected)
            throws IOException, InterruptedException {
        if (guests.size() < expected) {
            throw new SetupException("'regent rotate' has exited early on another machine");
        }
        for (Guest guest : guests) {
            try {
                guest.channel().send(step);
            } catch (IOException e) {
                throw new SetupException(guest.node().name() + ": " + Channel.describe(e));
            }
        }
        Map<String, String> results = new TreeMap<>(Map.of(own.node().name(), own.perform(step)));
        for (Guest guest : guests) {
            try {
                results.put(
                        guest.node().name(),
                        guest.channel().receive(Channel.Performed.class).result());
            } catch (IOException e) {
                throw new SetupException(guest.node().name() + ": " + Channel.describe(e));
            }
        }
        return results;
    }

    /** Waits until the machines have started their agents. {@code outcome} tells the operator what a failure leaves. */
    public void awaitAgents(String outcome) throws SetupException {
        for (Guest guest : guests) {
            try {
                guest.channel().receive(Channel.Ready.class);
            } catch (IOException e) {
                throw new SetupException(
                        guest.node().name() + " did not start its agent: " + Channel.describe(e) + ". " + outcome);
            }
        }
    }

    /** Shows the members' states on all machines until the goal is reached. */
    void awaitCluster(ClientConfig config, Goal goal) throws IOException, InterruptedException {
        Admin admin = LocalMachine.admin(config);
        report("The agents are starting, and will go on even if this wait is interrupted.");
        long lastLag = 0;
        Deadline deadline = Deadline.in(START_TIMEOUT);
        while (deadline.awaitNextAttempt(POLL)) {
            refuseLateArrivals();
            String text = progress;
            try {
                ClusterMembers state = admin.members();
                if (goal.isReached(state)) {
                    reportDifferences(admin);

                    return;
                }
                long lag = state.members().stream()
                        .mapToLong(member -> member.lagBytes().orElse(0L))
                        .sum();
                boolean clonesOrRecovers = state.members().stream()
                        .map(MemberStatus::state)
                        .anyMatch(Set.of("creating replica", "starting")::contains);
                boolean catchesUp = lag + CATCH_UP_BYTES <= lastLag;
                if (clonesOrRecovers || catchesUp) {
                    // Each of these can take very long for a large database.
                    deadline = Deadline.in(START_TIMEOUT);
                }
                lastLag = catchesUp ? lag : Math.max(lag, lastLag);
                if (!state.members().isEmpty()) {
                    text = "  " + describeMembers(state);
                }
            } catch (AdminException | SetupException notYet) {
                // The REST API answers only after the quorum has formed.
            }
            report(text);
        }
        throw new SetupException("not all nodes are running and streaming after " + START_TIMEOUT.toMinutes()
                + " minutes. The agents keep trying; their logs show what they wait for");
    }

    /** Only a running server can tell the versions of its collations. */
    private void reportDifferences(Admin admin) throws AdminException, InterruptedException {
        admin.health().problems().stream()
                .filter(problem -> problem.check().equals(HealthCode.COLLATIONS_DIFFER.check()))
                .forEach(problem -> report("WARNING: " + problem.problem() + ". " + problem.remedy() + "."));
    }

    private static String describeMembers(ClusterMembers state) {
        return state.members().stream()
                .map(member -> member.name() + ": " + member.state())
                .collect(Collectors.joining(", "));
    }

    private void refuseLateArrivals() {
        for (Guest late = arrivals.poll(); late != null; late = arrivals.poll()) {
            listener.report(
                    "Rejected " + late.node().name() + " (" + late.channel().peer() + "): the token is used up.");
            late.channel()
                    .fail("all invited machines have already joined: to add this one, run 'regent invite' on a"
                            + " node. If you did not expect that, check the node names in 'regentctl list'");
        }
    }

    public void finish(String summary) {
        listener.report(summary);
        for (Guest guest : guests) {
            try {
                guest.channel().send(new Channel.Done(summary));
            } catch (IOException e) {
                // The cluster is up, even if this machine no longer displays it.
            }
        }
    }

    /** Tells the machines why the invitation has failed. */
    public void fail(Exception cause) {
        guests.forEach(guest -> guest.channel().fail(SetupException.describe(cause)));
    }

    @Override
    public void close() throws IOException {
        server.close();
        refuseLateArrivals();
        guests.forEach(guest -> guest.channel().close());
    }
}

package org.pgregent.operations.events;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.Completed;
import org.pgregent.admin.model.Event;
import org.pgregent.admin.model.EventList;
import org.pgregent.admin.model.FailedException;
import org.pgregent.admin.model.HealthReport;
import org.pgregent.admin.model.Problem;
import org.pgregent.admin.model.Problem.Reason;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.protocol.Call;
import org.pgregent.admin.protocol.Endpoint.Empty;
import org.pgregent.admin.protocol.Endpoints;
import org.pgregent.admin.protocol.PeerEndpoints;
import org.pgregent.admin.protocol.PeerEndpoints.ConfigVersion;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.Versioned;
import org.pgregent.host.Deadline;
import org.pgregent.host.net.OwnThreads;
import org.pgregent.operations.dispatch.ClusterAccess;
import org.pgregent.operations.dispatch.Dispatcher;
import org.pgregent.operations.dispatch.MemberCalls;

/** Serves the events, and runs the threads that watch the health, exchange the events and call the webhook. */
public final class EventService implements AutoCloseable {
    private static final Duration EXCHANGE_DELAY = Duration.ofSeconds(1);
    private static final Duration EXCHANGE_RETRY_INTERVAL = Duration.ofSeconds(10);
    private static final Duration HEALTH_DELAY = Duration.ofSeconds(3);
    private static final Duration LAST_SAVE_TIMEOUT = Duration.ofSeconds(1);
    private static final Duration POLL = Duration.ofMillis(50);

    /** A new agent knows neither the other members nor their events, so its view of the health would mislead. */
    private static final Duration STARTUP = Duration.ofSeconds(20);

    private final Dispatcher dispatcher;
    private final EventLog log;
    private final EventRecorder recorder;
    private final Webhook webhook;
    private final EventExchange exchange;
    private final BackgroundLoop exchanging;
    private final BackgroundLoop watching;
    private final BackgroundLoop posting;

    /** Only the HA loop's thread uses this. */
    private List<Object> lastOutline = List.of();

    public EventService(
            Dispatcher dispatcher,
            EventLog log,
            EventRecorder recorder,
            Webhook webhook,
            Supplier<HealthReport> health) {
        this.dispatcher = dispatcher;
        this.log = log;
        this.recorder = recorder;
        this.webhook = webhook;
        ClusterAccess cluster = dispatcher.cluster();
        HealthChanges changes = new HealthChanges(cluster.me(), health, log, recorder, this::post);
        Deadline startup = Deadline.in(STARTUP);
        this.exchange = new EventExchange(
                dispatcher.members(), log, () -> cluster.lastKnown().members());
        this.exchanging = new BackgroundLoop("event-exchange", EXCHANGE_DELAY, this::saveAndExchange);
        this.watching = new BackgroundLoop(
                "health-changes",
                HEALTH_DELAY,
                () -> startup.hasPassed() ? changes.check(cluster.lastKnown()) : startup.left());
        this.posting = new BackgroundLoop("webhook", Duration.ZERO, webhook::deliver);
    }

    public void start() {
        dispatcher.register(Endpoints.EVENTS, call -> {
            List<Problem> omissions = exchange.readAll();
            return new EventList(log.list(), omissions);
        });
        dispatcher.register(Endpoints.TEST_WEBHOOK, call -> call.isForwarded() ? testOwnWebhook() : testAllWebhooks());
        dispatcher.register(PeerEndpoints.READ_EVENTS, call -> log.after(call.request()));
        dispatcher.register(PeerEndpoints.ANNOUNCE_EVENTS, call -> {
            exchange.noteAnnouncement(call.request().member());
            exchanging.wake();
            return new Empty();
        });
        dispatcher.register(PeerEndpoints.CLAIM_CONFIG, this::claim);
        log.onOwnEvent(this::onOwnEvent);
        dispatcher.cluster().board().onCycle(this::onCycle);
        exchanging.start();
        watching.start();
        posting.start();
    }

    private void onOwnEvent(Event event) {
        exchange.noteOwnEvent();
        exchanging.wake();
        post(event);
    }

    private void post(Event event) {
        if (webhook.offer(event)) {
            posting.wake();
        }
    }

    private void onCycle(Cycle cycle) {
        recorder.onCycle(cycle);
        List<Object> outline = outlineOf(cycle);
        if (!outline.equals(lastOutline)) {
            watching.wake();
            exchanging.wake();
        }
        lastOutline = outline;
    }

    /** Returns the facts whose change suggests a change of health. */
    private static List<Object> outlineOf(Cycle cycle) {
        ClusterView cluster = cycle.cluster();
        return List.of(
                cluster.reachable(),
                cluster.leader().map(ClusterView.LeaderView::name),
                cluster.config().map(Versioned::value),
                cluster.activeSync(),
                cycle.node().postgres().probe(),
                cluster.members().stream()
                        .map(member -> List.of(member.name(), member.state(), member.replicationState()))
                        .toList());
    }

    private Duration saveAndExchange() {
        log.save();
        exchange.exchange();
        log.save();
        return EXCHANGE_RETRY_INTERVAL;
    }

    private Empty claim(Call<ConfigVersion> call) throws AdminException, InterruptedException {
        Versioned<DynamicConfig> written = dispatcher
                .cluster()
                .read()
                .config()
                .filter(config -> config.version().equals(call.request().version()))
                .orElseThrow(() -> new RefusedException(Reason.TOO_LATE, "the configuration has been changed again"));
        Deadline deadline = Deadline.in(dispatcher.cluster().board().retryTimeout());
        while (!recorder.attribute(written, call.caller())) {
            if (!deadline.awaitNextAttempt(POLL)) {
                throw new RefusedException(Reason.NOT_FOUND, "this agent has not seen that change");
            }
        }
        return new Empty();
    }

    private Completed testOwnWebhook() throws AdminException, InterruptedException {
        webhook.post("This is a test of the webhook of " + dispatcher.cluster().me() + ".", Optional.empty());
        posting.wake();
        return new Completed("The webhook has accepted the message.");
    }

    private Completed testAllWebhooks() throws AdminException {
        List<MemberView> members = dispatcher.cluster().read().members();
        List<String> failures =
                dispatcher.members().askAll(members, Endpoints.TEST_WEBHOOK, new Empty(), MemberCalls.SLOW).stream()
                        .flatMap(answer -> answer.problem().stream())
                        .map(Problem::message)
                        .toList();
        if (!failures.isEmpty()) {
            throw new FailedException(String.join("\n", failures));
        }
        return new Completed("The webhook has accepted a message from " + ClusterAccess.names(members) + ".");
    }

    @Override
    public void close() {
        watching.stop();
        posting.stop();
        // A disk that hangs must not keep the agent from exiting.
        CompletableFuture.runAsync(log::save, OwnThreads.named("event-record"))
                .completeOnTimeout(null, LAST_SAVE_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)
                .join();
        exchanging.stop();
    }
}

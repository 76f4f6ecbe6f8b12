package org.pgregent.operations.events;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.Problem;
import org.pgregent.admin.model.Problem.Reason;
import org.pgregent.admin.protocol.PeerEndpoints;
import org.pgregent.admin.protocol.PeerEndpoints.EventCursor;
import org.pgregent.admin.protocol.PeerEndpoints.EventPage;
import org.pgregent.admin.protocol.PeerEndpoints.EventSource;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.host.ProcessorLoad;
import org.pgregent.host.net.OwnThreads;
import org.pgregent.operations.dispatch.MemberCalls;

/**
 * Replicates the events between the members. A member announces that it has new events, and the others then read them.
 * So no caller can insert an event, the DCS is not needed, and an idle cluster exchanges nothing. Thread-safe.
 */
final class EventExchange {
    private static final Duration TIMEOUT = Duration.ofSeconds(3);
    private static final int PAGES_MAX = 20;
    private static final EventCursor BEGINNING = new EventCursor("", 0);

    private final MemberCalls calls;
    private final EventLog log;
    private final Supplier<List<MemberView>> members;
    private final Map<NodeName, EventCursor> cursors = new ConcurrentHashMap<>();

    /** The members whose events were read after their last announcement. */
    private final Set<String> read = ConcurrentHashMap.newKeySet();

    /** The members to which the latest own event was announced. */
    private final Set<String> informed = ConcurrentHashMap.newKeySet();

    private interface Request {
        void send(MemberView member) throws AdminException, InterruptedException;
    }

    EventExchange(MemberCalls calls, EventLog log, Supplier<List<MemberView>> members) {
        this.calls = calls;
        this.log = log;
        this.members = members;
    }

    void noteOwnEvent() {
        informed.clear();
    }

    void noteAnnouncement(String member) {
        read.remove(member);
    }

    /** Sends the requests that are due. Those that get no answer stay due. */
    void exchange() {
        sendUnlessDone(
                informed,
                member -> calls.ask(
                        member,
                        PeerEndpoints.ANNOUNCE_EVENTS,
                        new EventSource(calls.me().value()),
                        TIMEOUT));
        sendUnlessDone(read, this::readFrom);
    }

    /** Reads the events of all members, and returns why that has failed for some. */
    List<Problem> readAll() {
        return sendUnlessDone(ConcurrentHashMap.newKeySet(), this::readFrom);
    }

    private List<Problem> sendUnlessDone(Set<String> done, Request request) {
        List<MemberView> due = members.get().stream()
                .filter(member -> member.runsPgregent()
                        && !member.name().equals(calls.me())
                        && !done.contains(member.name().value()))
                .toList();
        return OwnThreads.map("member-request", due, member -> send(member, done, request)).stream()
                .flatMap(Optional::stream)
                .toList();
    }

    private static Optional<Problem> send(MemberView member, Set<String> done, Request request) {
        // This comes first, so that an event during the request makes it due again.
        done.add(member.name().value());
        try {
            request.send(member);
            return Optional.empty();
        } catch (AdminException e) {
            // Even a rejection may pass, because the member may not know this agent's address yet.
            if (e.reason() != Reason.UNSUPPORTED) {
                done.remove(member.name().value());
            }
            return Optional.of(e.problem());
        } catch (InterruptedException e) {
            throw new IllegalStateException("the thread of a request to a member was unexpectedly interrupted", e);
        }
    }

    private void readFrom(MemberView member) throws AdminException, InterruptedException {
        for (int count = 0; count < PAGES_MAX; count++) {
            EventPage page = calls.ask(
                    member,
                    PeerEndpoints.READ_EVENTS,
                    cursors.getOrDefault(member.name(), BEGINNING),
                    ProcessorLoad.stretch(TIMEOUT));
            page.events().forEach(log::merge);
            cursors.put(member.name(), page.next());
            if (page.events().size() < EventLog.PAGE_SIZE) {
                return;
            }
        }
    }
}

package org.pgregent.core.decide;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.decide.Scenario.Tokens;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.SyncState;
import org.pgregent.core.model.SyncView;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.model.WalEnd;

/**
 * Parses the tokens of a {@link Scenario} that describe synchronous replication:
 *
 * <pre>
 * cluster sync=n1/1/n2,n3      the /sync key: leader/quorum/synchronous standbys
 * node names=ANY_1_(n2,n3)     synchronous_standby_names, with underscores for spaces
 *     behind=n3                n3 has flushed WAL up to 50, the other standbys up to 100
 *     twice=n2                 a second replication connection uses the name n2
 *     held                     client connections are rejected
 *     fresh                    the node was cloned and has not caught up yet
 *     waiting                  commits are waiting for a standby
 * memory leads=1s primary=2s leaving=3s goal=120 misused=n2
 *     names=IN_FORCE           the progress of applying synchronous_standby_names
 *     unsettled                a write of the /sync key had an unknown outcome
 *     stalled=1s               no commit has been acknowledged for 1 s
 *     n2_silent=5s             n2 was found unresponsive 5 s ago
 * peers n3=100/1/abstains
 * </pre>
 */
final class SyncTokens {

    private SyncTokens() {}

    static Versioned<SyncView> key(String text) {
        String[] parts = text.split("/", -1);
        return new Versioned<>(
                SyncView.of(Map.of("leader", parts[0], "quorum", parts[1], "sync_standby", parts[2])), "v-sync");
    }

    private static StandbyNames names(Tokens node) {
        return StandbyNames.parse(node.get("names").orElse("").replace('_', ' '));
    }

    static SyncState state(Tokens node, List<PostgresView.Replica> streaming) {
        List<SyncState.Sender> senders = new ArrayList<>();
        for (PostgresView.Replica replica : streaming) {
            senders.add(sender(senders.size() + 1, replica.applicationName(), node));
        }
        node.get("twice")
                .ifPresent(name ->
                        senders.add(new SyncState.Sender(99, name, Optional.empty(), new Lsn(100), new Lsn(100))));
        return new SyncState(
                names(node),
                senders,
                node.has("waiting") ? 1 : 0,
                node.has("held"),
                node.has("fresh"),
                false,
                node.has("bad-auto-conf"));
    }

    private static SyncState.Sender sender(int pid, String name, Tokens node) {
        Lsn flushed = new Lsn(List.of(node.get("behind").orElse("").split(",")).contains(name) ? 50 : 100);
        return new SyncState.Sender(pid, name, Optional.of(name), flushed, flushed);
    }

    static SyncMemory leader(Tokens memory, Tokens node) {
        return new SyncMemory(
                ago(memory, "leads").or(() -> Optional.of(0L)),
                Optional.of(memory.has("unsettled") ? "v-sync" : "v-former"),
                memory.get("names")
                        .map(phase -> new SyncMemory.Names(
                                names(node), Optional.empty(), SyncMemory.Phase.valueOf(phase), false, Map.of())),
                ago(memory, "primary").or(() -> Optional.of(0L)),
                0,
                memory.get("misused").map(name -> Map.of(name, Scenario.NOW)).orElse(Map.of()),
                silent(memory, node));
    }

    private static SilentStandbys silent(Tokens memory, Tokens node) {
        Lsn end = new Lsn(100);
        List<SyncState.Sender> senders = names(node).standbys().stream()
                .map(name -> sender(1, name, node))
                .toList();
        SyncState first = new SyncState(names(node), senders, 1, false, false, false, false);
        return new SilentStandbys(
                ago(memory, "stalled")
                        .map(since -> new SilentStandbys.Stall(new SilentStandbys.Position(since, end), first)),
                ago(memory, "n2_silent")
                        .map(at -> Map.of("n2", new SilentStandbys.Position(at, end)))
                        .orElse(Map.of()));
    }

    static StandbyMemory standby(Tokens memory) {
        return new StandbyMemory(
                ago(memory, "leaving"),
                Optional.empty(),
                memory.number("goal").map(lsn -> new WalEnd(new Timeline(1), new Lsn(lsn))));
    }

    private static Optional<Long> ago(Tokens memory, String token) {
        return memory.time(token).map(time -> Scenario.NOW - time.toNanos());
    }
}

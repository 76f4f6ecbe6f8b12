package org.pgregent.core.sim;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import org.pgregent.core.agent.MutantAgents;
import org.pgregent.core.model.FailsafeMap;
import org.pgregent.core.model.FailsafeView.Answer;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.port.Failsafe;
import org.pgregent.core.rules.RuleBook;

/** Deliberate bugs in failsafe mode. {@link FailsafeTest} exposes each of them in a dedicated scenario. */
final class FailsafeMutants {

    private static final Answer FOR_A_DAY = new Answer(Duration.ofDays(1), Optional.empty());

    static final Mutant SILENCE = answers(
            "no-response-counts-as-accepted",
            "a member that does not respond to POST /failsafe counts as having accepted",
            (accepted, name) -> Optional.of(accepted.getOrDefault(name, FOR_A_DAY)));

    static final Mutant OWN_TTL = answers(
            "failsafe-uses-primary-ttl",
            "the primary assumes that each acceptance lasts for the primary's own ttl",
            (accepted, name) -> Optional.ofNullable(accepted.get(name)).map(any -> FOR_A_DAY));

    static final Mutant UNBOUND = Mutant.agent(
            "failsafe-acceptance-forgotten",
            Invariant.FAILSAFE_BLOCKS_PROMOTION,
            "a member accepts POST /failsafe but does not record the acceptance",
            (local, ports) -> new RealAgent(local, ports) {
                @Override
                public Optional<Duration> accept(Failsafe.Call call) {
                    return Optional.of(Duration.ofSeconds(30));
                }
            });

    static final Mutant FORGETS = Mutant.ports(
            "acceptance-not-on-disk",
            Invariant.FAILSAFE_BLOCKS_PROMOTION,
            "a restarted agent has lost its failsafe acceptances",
            (node, ports) -> {
                node.cluster().failsafe().savedAcceptances.remove(node.name());
                return ports;
            });

    static final Mutant OUTSIDER = Mutant.agent(
            "unlisted-node-joins-election",
            Invariant.ONE_PRIMARY,
            "a node that is not in the /failsafe key takes part in the leader election",
            (local, ports) -> new RealAgent(MutantAgents.withRules(
                    local,
                    ports,
                    RuleBook.RULES.stream()
                            .filter(rule -> !rule.sentence().contains("is not in the /failsafe key"))
                            .toList())));

    private FailsafeMutants() {}

    /** Returns those deliberate failsafe bugs that random faults expose, without a hand-written scenario. */
    static List<Mutant> all() {
        return List.of(SILENCE, UNBOUND);
    }

    private static Mutant answers(
            String name, String mistake, BiFunction<Map<String, Answer>, String, Optional<Answer>> change) {
        return Mutant.ports(
                name,
                Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
                mistake,
                (node, p) -> Wrappers.with(p, new Failsafe() {
                    @Override
                    public void sendToMembers(
                            FailsafeMap members, Call call, Duration timeout, Consumer<Map<String, Answer>> done) {
                        p.failsafe().sendToMembers(members, call, timeout, accepted -> {
                            Map<String, Answer> reported = new TreeMap<>();
                            members.apiUrls().keySet().forEach(m -> change.apply(accepted, m)
                                    .ifPresent(answer -> reported.put(m, answer)));
                            done.accept(reported);
                        });
                    }

                    @Override
                    public Map<NodeName, Duration> loadAccepted() {
                        return p.failsafe().loadAccepted();
                    }

                    @Override
                    public void saveAccepted(Map<NodeName, Duration> accepted) throws IOException {
                        p.failsafe().saveAccepted(accepted);
                    }
                }));
    }
}

package org.pgregent.core.rules;

import static org.pgregent.core.decide.Chapter.chapter;
import static org.pgregent.core.decide.Rule.rule;

import java.util.List;
import org.pgregent.core.decide.Chapter;
import org.pgregent.core.decide.Rule;
import org.pgregent.core.decide.Situation;

/**
 * The rules in the order in which they are asked; the first that applies decides. {@code bin/regent rules} prints them.
 *
 * <p>What stops a primary comes first. The renewal of the lease comes before all slow work, so that a healthy leader does not lose its
 * lease over it.
 */
public final class RuleBook {

    public static final List<Chapter> CHAPTERS = List.of(
            chapter(
                    "A primary without the right to write is stopped",
                    always -> true,
                    rule("the lease is over or about to end: PostgreSQL stops taking writes", Fencing::leaseEnding)
                            .notInPause(),
                    rule("another node leads: this primary stops at once", Fencing::anotherLeads)
                            .notInPause(),
                    rule("in pause, a promotion without the leader key is stopped", Fencing::becomingPrimaryInPause),
                    rule("a leader without a guard starts one or gives up the lead", Fencing::guardLost)
                            .notInPause()),
            chapter(
                    "Failsafe mode: a primary without the store",
                    always -> true,
                    rule("a member did not accept this primary: it stops", FailsafeLeader::notAccepted)
                            .notInPause(),
                    rule("the primary asks all members in the failsafe key", FailsafeLeader::askTheMembers)
                            .notInPause()),
            chapter(
                    "Orders by hand are answered",
                    always -> true,
                    rule("an order is answered: done, or refused and why", Restarts::answered),
                    rule("reinitialize was ordered: the data is replaced by a copy", FreshCopy::ordered)),
            chapter(
                    "What this node may lead, and its guard",
                    always -> true,
                    rule("the data belongs to another cluster: it is left alone", Fencing::foreignSystemId),
                    rule(
                                    "the configuration asks for a mode this version lacks: this node does not lead",
                                    Fencing::unsupportedMode)
                            .notInPause(),
                    rule("the guard is disarmed in pause, and while nothing can be written", Fencing::guardToDisarm),
                    rule("a guard started while the store is away is told the deadline", Fencing::guardUnarmed)
                            .notInPause(),
                    rule("each node has a guard; one that a former agent left is taken over", Fencing::noGuard)),
            chapter(
                    "The leader keeps its key",
                    always -> true,
                    rule(
                            "after a restart of the agent or a change of ttl, the leader key is moved to the new lease",
                            LeaderKey::formerSelf),
                    rule(
                            "the leader renews its lease, tells the guard, and writes status and history",
                            LeaderKey::keepTheKey),
                    rule("the primary lists the members in the failsafe key", FailsafeLeader::keepTheMap)),
            chapter(
                    "The agent ends, or the leader hands over",
                    always -> true,
                    rule(
                            "the agent is asked to end: PostgreSQL stops, then another node may lead",
                            Shutdown::requested),
                    rule("the leader key is released once another member has all WAL", Handover::stopped)),
            chapter(
                    "Synchronous replication, while PostgreSQL runs and no task does but a checkpoint",
                    SyncLeader::isFree,
                    rule("the mode was switched off: the leader deletes the key sync", SyncLeader::switchOff),
                    rule("the primary keeps the key sync and synchronous_standby_names in step", SyncLeader::manage),
                    rule("strict mode: clients are admitted when a standby has all WAL", SyncLeader::admitClients),
                    rule("a fresh copy may race and vote when it has caught up", SyncStandby::catchUp)),
            chapter(
                    "Long work is begun, watched and called off",
                    always -> true,
                    rule("a failed bootstrap is undone", Bootstrap::undo),
                    rule("reinitialize is called off if the leader is gone", FreshCopy::calledOff),
                    rule("a restart was ordered", Restarts::ordered),
                    rule(
                                    "a failover was requested while the leader takes no writes: hand over at once",
                                    FailoverWithoutPrimary::requested)
                            .notInPause(),
                    rule("while a task runs, wait for it", RunningTask::inProgress)),
            chapter(
                    "The data folder",
                    always -> true,
                    rule("a data folder that cannot be used is left alone", Bootstrap::unusableDataDir)
                            .withRemedy(Remedies.DATA_DIRECTORY),
                    rule("an empty initialize key is deleted if no node works on it", Bootstrap::idleClaim)
                            .notInPause(),
                    rule("an empty data folder: make a new cluster, or copy from a member", Bootstrap::emptyDataDir)
                            .withRemedy(Remedies.BOOTSTRAP),
                    rule("after initdb: write the initialize key and take the lead", Bootstrap::afterInitDb)
                            .notInPause(),
                    rule(
                                    "the initialize key is missing: a node that belonged to the cluster writes it again",
                                    Registration::registerAgain)
                            .withRemedy(Remedies.REGISTRATION)
                            .notInPause()),
            chapter(
                    "The store does not answer",
                    s -> !s.cluster().reachable(),
                    rule("a primary that all members have accepted goes on", FailsafeLeader::goOn),
                    rule(
                            "a replica moves its slots as the accepted primary says",
                            FailsafeMember::slotsWithoutTheStore),
                    rule("a leader goes on until its lease ends; others wait", Recovery::storeAway)
                            .withRemedy(Remedies.DCS)),
            chapter(
                    "PostgreSQL is down, starting, or needs a restart",
                    always -> true,
                    rule("a hand-over failed: start as primary again", Handover::takenBack),
                    rule("after a hand-over, wait a moment for the next leader", Handover::handedOver),
                    rule("in pause a stopped PostgreSQL stays stopped", Recovery::stoppedInPause),
                    rule(
                                    "a shutdown that the agent did not request is finished with a fast stop",
                                    Shutdown::begunElsewhere)
                            .notInPause(),
                    rule(
                                    "the leader's PostgreSQL is down or silent: restart it, or give up the lead",
                                    RestartAsLeader::comeBack)
                            .withRemedy(Remedies.LEADER_START)
                            .notInPause(),
                    rule("a standby that is still starting follows the leader, too", Following::whileStarting),
                    rule("while PostgreSQL starts, wait for it", Recovery::starting)
                            .withRemedy(Remedies.STANDBY_START),
                    rule("another node leads: start as its replica, after pg_rewind if needed", Recovery::rejoin)
                            .withRemedy(Remedies.STANDBY_START),
                    rule("no node leads: start as a replica, to take part in the race", Recovery::startForTheRace)
                            .withRemedy(Remedies.STANDBY_START),
                    rule(
                                    "replay has paused for lack of max_connections or the like: restart with more",
                                    Restarts::forReplay)
                            .notInPause()),
            chapter(
                    "Failsafe mode: another node may be primary without the leader key",
                    always -> true,
                    rule(
                                    "a replica that accepted a primary, or is not in the failsafe key, does not lead",
                                    FailsafeMember::standBack)
                            .withRemedy(Remedies.FAILSAFE)),
            chapter(
                    "This node leads",
                    Situation::iLead,
                    rule("a replica that holds the leader key is promoted", Promotion::promote)
                            .withRemedy(Remedies.PROMOTION),
                    rule("a new primary writes the keys that the store lacks, and a checkpoint", Promotion::fillIn),
                    rule("a switchover or failover was ordered: hand over", Handover::requested)),
            chapter(
                    "No node leads",
                    Situation::nobodyLeads,
                    rule("a running primary takes the leader key", Election::primaryWithoutLeader),
                    rule("some replicas may not race", Election::notAllowed).withRemedy(Remedies.ELECTION),
                    rule("a switchover or failover was ordered: its candidate takes the leader key", Candidacy::ordered)
                            .withRemedy(Remedies.ELECTION),
                    rule("the most advanced replica takes the leader key", Election::race)
                            .withRemedy(Remedies.ELECTION)
                            .notInPause()),
            chapter(
                    "Another node leads",
                    Situation::anotherLeads,
                    rule(
                            "a replica follows the leader, or the member named in replicatefrom",
                            Following::wrongUpstream),
                    rule(
                            "a replica that does not stream compares its timeline with the leader's",
                            Following::notStreaming)),
            chapter(
                    "Housekeeping",
                    always -> true,
                    // Before what a replica finds to do in every pass: its slots move on with every write.
                    rule("a scheduled restart is due", Restarts::planned),
                    rule("ttl was changed: the leader gets a new lease", LeaderKey::ttlChanged)
                            .notInPause(),
                    rule("a changed configuration is applied", Maintenance::configuration),
                    rule("replication slots are created, moved and dropped", Maintenance::slots),
                    rule("a scheduled switchover is waited for", Handover::awaiting),
                    rule("strict mode: the primary says which standby it waits for", SyncLeader::withoutStandby)
                            .withRemedy(Remedies.STRICT),
                    rule("the agent cannot query a running PostgreSQL: it says so", Maintenance::cannotQuery)
                            .withRemedy(Remedies.QUERY),
                    rule("nothing to do", Maintenance::nothing)));

    /** All of them, each with its chapter's condition. */
    public static final List<Rule> RULES =
            CHAPTERS.stream().flatMap(Chapter::conditioned).toList();

    private RuleBook() {}
}

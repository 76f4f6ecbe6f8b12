package org.pgregent.core.rules;

import static org.pgregent.core.decide.Rule.rule;
import static org.pgregent.core.decide.RuleGroup.ruleGroup;

import java.util.List;
import org.pgregent.core.decide.Rule;
import org.pgregent.core.decide.RuleGroup;
import org.pgregent.core.decide.Situation;

/**
 * All rules in evaluation order; the first that applies decides. {@code bin/regent rules} prints them. Fencing comes
 * first, and the lease renewal precedes all slow work, so that such work cannot cost a healthy leader its lease.
 */
public final class RuleBook {

    public static final List<RuleGroup> GROUPS = List.of(
            ruleGroup(
                    "Fencing: stop a primary that may no longer accept writes",
                    always -> true,
                    rule(
                            "'regent recover' has continued the cluster without this node: stay stopped",
                            RemovedNode::stayStopped),
                    rule("the lease has expired or is about to expire: stop the primary", Fencing::stopOnLeaseExpiry)
                            .notInPause(),
                    rule("another node holds the leader key: stop this primary immediately", Fencing::anotherLeads)
                            .notInPause(),
                    rule(
                            "in maintenance mode, stop a standby that is being promoted without the leader key",
                            Fencing::becomingPrimaryInPause),
                    rule(
                                    "the primary has lost WAL that it had published: stop it",
                                    RestartAsLeader::stopRestoredPrimary)
                            .notInPause(),
                    rule("the lease is back during the shutdown: do not wait for the standbys", Fencing::leaseIsBack)
                            .notInPause(),
                    rule("the leader's guard is not running: start a new guard, or step down", Fencing::guardLost)
                            .notInPause()),
            ruleGroup(
                    "Failsafe mode: the primary cannot reach the DCS",
                    always -> true,
                    rule(
                                    "the primary sends a failsafe request to all members in the /failsafe key",
                                    FailsafeLeader::sendRequests)
                            .notInPause()),
            ruleGroup(
                    "Restart and reinit requests",
                    always -> true,
                    rule(
                            "reply to a restart request with its result or the reason for refusing it",
                            Restarts::replyToRequests),
                    rule(
                            "a reinit was requested: replace the data directory with a new clone",
                            Reinitialization::handleRequest)),
            ruleGroup(
                    "Preconditions for being the leader, and the guard",
                    always -> true,
                    rule("the data directory belongs to another cluster: refuse to use it", Fencing::foreignSystemId),
                    rule(
                            "disarm the guard in maintenance mode, and when PostgreSQL cannot accept writes",
                            Fencing::disarmGuard),
                    rule("send the lease deadline to a guard that was started during a DCS outage", Fencing::rearmGuard)
                            .notInPause(),
                    rule(
                            "start a guard on every node, or attach to the guard of an earlier agent process",
                            Fencing::ensureGuard)),
            ruleGroup(
                    "Maintaining the leader key",
                    always -> true,
                    rule(
                            "after a restart of the agent or a change of ttl, the leader key is moved to the new lease",
                            LeaderKey::moveToCurrentLease),
                    rule(
                            "the leader renews its lease, extends the guard's deadline,"
                                    + " and updates the /status and /history keys",
                            LeaderKey::renew),
                    rule(
                            "the primary keeps the member list in the /failsafe key up to date",
                            FailsafeLeader::updateFailsafeKey)),
            ruleGroup(
                    "The agent has just started",
                    always -> true,
                    rule(
                            "no node becomes primary before it has queried the members for a recovery",
                            RemovedNode::awaitCheck)),
            ruleGroup(
                    "A new generation of the cluster",
                    always -> true,
                    rule("a restore or an upgrade replaces the data of all nodes", NewGeneration::decide)),
            ruleGroup(
                    "Agent shutdown, and the last step of a switchover",
                    always -> true,
                    rule(
                            "the agent is shutting down: stop PostgreSQL, then release the leader key",
                            Shutdown::requested),
                    rule("the leader key is released once another member has all WAL", Handover::afterShutdown)),
            ruleGroup(
                    "A cluster becomes a standby cluster",
                    Situation::inStandbyCluster,
                    rule(
                                    "the primary shuts down, keeping the leader key, to start again as standby leader",
                                    StandbyLeader::demotePrimary)
                            .notInPause()),
            ruleGroup(
                    "Synchronous replication (while PostgreSQL is up and no task other than a checkpoint is running)",
                    SyncLeader::mayRun,
                    rule("synchronous mode was turned off: the leader deletes the /sync key", SyncLeader::switchOff),
                    rule(
                            "the primary keeps the /sync key and synchronous_standby_names consistent",
                            SyncLeader::manage),
                    rule("strict mode: clients are admitted when a standby has all WAL", SyncLeader::admitClients),
                    rule("a cloned standby may take part in elections once it has caught up", SyncStandby::catchUp)),
            ruleGroup(
                    "Starting, monitoring and canceling long-running tasks",
                    always -> true,
                    rule("the leader accepts clients again after a drain: they are resumed", Drain::finish),
                    rule("clean up after a failed bootstrap", Bootstrap::undo),
                    rule("cancel a reinit if the cluster has lost its leader", Reinitialization::cancelWithoutLeader),
                    rule("a restart was requested: restart PostgreSQL", Restarts::handleRequest),
                    rule(
                                    "a failover was requested while the leader's"
                                            + " PostgreSQL is down or hanging: step down immediately",
                                    FailoverWithoutPrimary::requested)
                            .notInPause(),
                    rule(
                                    "the primary's disk hangs: stop it, so that another member takes over",
                                    RestartAsLeader::diskHangs)
                            .notInPause(),
                    rule("a task is running: wait for it to finish", RunningTask::inProgress)),
            ruleGroup(
                    "The data directory and the initialize key",
                    always -> true,
                    rule(
                                    "the data directory is invalid or inaccessible: leave it unchanged and wait",
                                    Bootstrap::unusableDataDir)
                            .withRemedy(Remedies.DATA_DIRECTORY),
                    rule("delete an empty initialize key if no node is bootstrapping", Bootstrap::deleteAbandonedClaim)
                            .notInPause(),
                    rule(
                                    "the data directory is empty: bootstrap a new cluster, or clone a member",
                                    Bootstrap::emptyDataDir)
                            .withRemedy(Remedies.BOOTSTRAP),
                    rule("after initdb: write the initialize key and acquire the leader key", Bootstrap::afterInitDb)
                            .notInPause(),
                    rule(
                                    "the initialize key is missing:"
                                            + " a node that belonged to the cluster writes it again",
                                    Registration::registerAgain)
                            .withRemedy(Remedies.REGISTRATION)),
            ruleGroup(
                    "The DCS is not accessible",
                    s -> !s.cluster().reachable(),
                    rule(
                            "failsafe mode: a primary that all members have accepted keeps running",
                            FailsafeLeader::continueAsLeader),
                    rule(
                            "failsafe mode: a standby advances its slots to the positions sent by the primary",
                            FailsafeMember::advanceSlotsWithoutDcs),
                    rule(
                                    "the leader keeps running until its lease expires; other nodes wait for the DCS",
                                    Recovery::waitForDcs)
                            .withRemedy(Remedies.DCS)),
            ruleGroup(
                    "PostgreSQL is down, starting, or needs a restart",
                    always -> true,
                    rule("a switchover or manual failover failed: start as primary again", StopSteps::takeBack),
                    rule(
                            "after a switchover or manual failover, wait briefly for the new leader",
                            Handover::awaitNewLeader),
                    rule("in maintenance mode, a stopped PostgreSQL stays stopped", Recovery::stoppedInPause),
                    rule(
                                    "a shutdown that the agent did not request is turned into a fast shutdown",
                                    Shutdown::finishExternalShutdown)
                            .notInPause(),
                    rule(
                                    "the leader's PostgreSQL is down or unresponsive:"
                                            + " restart it, or release the leader key",
                                    RestartAsLeader::restartOrStepDown)
                            .withRemedy(Remedies.LEADER_START)
                            .notInPause(),
                    rule("a standby that is still starting follows the leader, too", Following::whileStarting),
                    rule("while PostgreSQL starts, wait for it", Recovery::starting)
                            .withRemedy(Remedies.STANDBY_START),
                    rule(
                                    "another node is the leader: start as its standby, after pg_rewind if needed",
                                    Recovery::rejoin)
                            .withRemedy(Remedies.STANDBY_START),
                    rule(
                                    "there is no leader: start as a standby to take part in the election",
                                    Recovery::startForElection)
                            .withRemedy(Remedies.STANDBY_START),
                    rule(
                                    "replay has paused because max_connections or a similar"
                                            + " parameter is too low: restart with the primary's value",
                                    Restarts::restartForReplay)
                            .notInPause()),
            ruleGroup(
                    "Failsafe mode: another node may be primary without the leader key",
                    always -> true,
                    rule(
                                    "a standby is not promoted if it has accepted a"
                                            + " failsafe request or is not in the /failsafe key",
                                    FailsafeMember::preventPromotion)
                            .withRemedy(Remedies.FAILSAFE)),
            ruleGroup(
                    "A standby cluster without another leader",
                    Situation::followsSource,
                    rule(
                            "the standby leader follows the source; without a leader, every member does",
                            Following::wrongUpstream),
                    rule(
                            "a standby that finds a later timeline of the source compares its own with it",
                            Following::notStreaming)),
            ruleGroup(
                    "This node is the leader",
                    Situation::iLead,
                    rule("a standby that holds the leader key is promoted", Promotion::promote)
                            .withRemedy(Remedies.PROMOTION),
                    rule(
                            "a new leader writes missing initialize and config keys to the DCS,"
                                    + " and a new primary runs a checkpoint",
                            Promotion::writeMissingKeys),
                    rule(
                            "a switchover or failover was requested: check the candidates and stop the primary",
                            Handover::requested)),
            ruleGroup(
                    "There is no leader",
                    Situation::nobodyLeads,
                    rule("a running primary acquires the leader key", Election::primaryWithoutLeader),
                    rule("a standby that may not be promoted stays out of the election", Election::notAllowed)
                            .withRemedy(Remedies.ELECTION),
                    rule(
                                    "a switchover or failover was requested: its candidate acquires the leader key",
                                    RequestedElection::handleRequest)
                            .withRemedy(Remedies.ELECTION),
                    rule("the standby with the most WAL acquires the leader key", Election::race)
                            .withRemedy(Remedies.ELECTION)
                            .notInPause()),
            ruleGroup(
                    "Another node is the leader",
                    Situation::anotherLeads,
                    rule(
                            "a standby follows the leader, or the member named in replicatefrom",
                            Following::wrongUpstream),
                    rule(
                            "a standby that does not stream compares its timeline with the leader's",
                            Following::notStreaming)),
            ruleGroup(
                    "Housekeeping",
                    always -> true,
                    // These rules precede syncSlots, which on a busy standby would win every HA cycle.
                    rule("a scheduled restart is due", Restarts::planned),
                    rule("ttl was changed: the leader gets a new lease", LeaderKey::ttlChanged)
                            .notInPause(),
                    rule("a changed configuration is applied", Housekeeping::applyConfiguration),
                    rule(
                            "strict mode: a standby checks that its checkpointer has loaded synchronous_standby_names",
                            SyncStandby::checkCheckpointer),
                    rule(
                                    "a standby copies missing logical slots from the primary,"
                                            + " and restarts to load them",
                                    Housekeeping::copySlots)
                            .notInPause(),
                    rule(
                            "the absent members are queried, to find those that are silent or have left",
                            Following::queryAbsentMembers),
                    rule("replication slots are created, advanced and dropped", Housekeeping::syncSlots),
                    rule("wait until a scheduled switchover is due", Handover::awaitScheduled),
                    rule("strict mode: the primary reports which standby it is waiting for", SyncLeader::withoutStandby)
                            .withRemedy(Remedies.STRICT),
                    rule("report that PostgreSQL is running but cannot be queried", Housekeeping::cannotQuery)
                            .withRemedy(Remedies.QUERY),
                    rule("nothing to do", Housekeeping::noAction)));

    public static final List<Rule> RULES =
            GROUPS.stream().flatMap(RuleGroup::rulesWithPrecondition).toList();

    private RuleBook() {}
}

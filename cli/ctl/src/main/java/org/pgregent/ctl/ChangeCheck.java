package org.pgregent.ctl;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.protocol.AgentClient;
import org.pgregent.admin.protocol.Call;
import org.pgregent.admin.protocol.PeerEndpoints;
import org.pgregent.admin.protocol.PeerEndpoints.ConfigFindings;
import org.pgregent.admin.protocol.PeerEndpoints.ConfigProposal;
import org.pgregent.admin.protocol.Transport;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.ctl.client.Cluster;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.host.net.FailureMessages;
import org.pgregent.host.net.OwnThreads;
import org.pgregent.operations.maintenance.ConfigReview;

/** Asks every member to validate a change of the dynamic configuration, before regentctl writes it to the DCS. */
final class ChangeCheck {
    private ChangeCheck() {}

    /**
     * Returns the errors in the change, each with the names of the members that reported it. If a member cannot run the
     * check, only a warning is printed.
     */
    static List<String> errors(
            CtlCommand command, Cluster cluster, Map<String, Object> before, Map<String, Object> after)
            throws CtlException {
        ConfigProposal proposal = ConfigReview.proposal(new DynamicConfig(before), new DynamicConfig(after));
        if (proposal.isEmpty()) {
            return List.of();
        }
        Transport transport = command.connector().api().transport();
        ConfigReview review = new ConfigReview();
        OwnThreads.map(
                        "request",
                        cluster.state().members(),
                        member -> Map.entry(member.name(), ask(transport, member, proposal)))
                .forEach(answer -> review.add(answer.getKey(), answer.getValue()));
        review.warnings().forEach(warning -> command.terminal().printError("Warning: " + warning));
        return review.errors();
    }

    private static ConfigFindings ask(Transport transport, Member member, ConfigProposal proposal) {
        try {
            return new AgentClient(transport, MemberSelection.api(member), "its agent")
                    .send(PeerEndpoints.CHECK_CONFIG, Call.of(proposal), ConfigReview.TIMEOUT);
        } catch (AdminException e) {
            return ConfigReview.unchecked(e.problem());
        } catch (CtlException | InterruptedException e) {
            return new ConfigFindings(List.of(), Optional.of(FailureMessages.of(e)));
        }
    }
}

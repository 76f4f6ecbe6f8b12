package org.pgregent.operations.provisioning;

import java.io.IOException;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.core.cluster.RecoveryJson;
import org.pgregent.core.model.QuorumRecovery;

/** The joining machine's side of the protocol, whose other side is {@link Invitation}. */
public record Joining(NewMachine machine, Optional<Predecessor> former, Consumer<String> report) {
    /** An old node on this machine, which must be erased before it can join. */
    public interface Predecessor {
        /** Throws unless one of these recoveries has removed the node, and the operator agrees. */
        void confirm(List<QuorumRecovery> ofInviter) throws IOException, InterruptedException;

        void requireStopped() throws IOException, InterruptedException;

        void erase() throws IOException, ConfigException, InterruptedException;
    }

    /** Returns when the node runs and is a member. */
    public void run(Token token) throws IOException, GeneralSecurityException, ConfigException, InterruptedException {
        Node node = machine.node();
        KeyPair keys = Authority.newKeys();
        report.accept("Joining " + token.inviter().host() + " as " + node.name() + " (" + node.address() + ").");
        try (Channel channel = Channel.connect(token)) {
            String outcome = "Nothing was changed on this machine";
            try {
                channel.send(
                        new Channel.Hello(token.secret(), node, keys.getPublic().getEncoded()));
                Channel.Offer offer = channel.await(Channel.Offer.class, report);
                NodeFiles.Layout layout = machine.newLayout(offer.postgresVersion());
                Channel.requireReachable(node.name(), offer.mustReach());
                node.requireFitForPooler(List.of(node.address()), offer.pooler());
                List<QuorumRecovery> recoveries = recoveriesIn(offer);
                if (former.isPresent()) {
                    former.get().confirm(recoveries);
                }
                channel.send(machine.resources(layout));
                channel.send(Platform.of(layout.bin(), offer.postgresVersion()));

                Channel.Install install = channel.await(Channel.Install.class, report);
                if (former.isPresent()) {
                    former.get().requireStopped();
                    outcome = "The former node on this machine is erased, or partly so; join again";
                    former.get().erase();
                }
                machine.install(NodeFiles.of(node, keys.getPrivate(), install, layout));
                channel.send(new Channel.Ready());

                channel.await(Channel.Start.class, report);
                if (!recoveries.isEmpty()) {
                    new RecoveryRecords(layout.quorum()).save(recoveries);
                }
                outcome = "This node keeps its configuration; see 'regentctl list'";
                machine.start(() -> {});
                channel.send(new Channel.Ready());
                report.accept(channel.await(Channel.Done.class, report).text());
            } catch (IOException e) {
                channel.fail(Channel.describe(e));
                throw new SetupException(Channel.describe(e) + "\n" + outcome + ".");
            }
        }
    }

    private static List<QuorumRecovery> recoveriesIn(Channel.Offer offer) throws SetupException {
        return RecoveryJson.parseHistory(offer.recoveries())
                .orElseThrow(() -> new SetupException("the inviting machine's message cannot be read:"
                        + " install the same version of pgregent on all machines"));
    }
}

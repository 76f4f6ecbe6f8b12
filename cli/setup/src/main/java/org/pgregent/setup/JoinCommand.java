package org.pgregent.setup;

import java.io.IOException;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.util.List;
import java.util.Optional;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.core.cluster.RecoveryJson;
import org.pgregent.core.model.QuorumRecovery;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.operations.provisioning.Authority;
import org.pgregent.operations.provisioning.Channel;
import org.pgregent.operations.provisioning.Node;
import org.pgregent.operations.provisioning.NodeFiles;
import org.pgregent.operations.provisioning.RecoveryRecords;
import org.pgregent.operations.provisioning.Resources;
import org.pgregent.operations.provisioning.SetupException;
import org.pgregent.operations.provisioning.Token;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "join",
        description = {
            "Makes this machine a node of the cluster whose 'regent init' or 'regent invite' printed the token.",
            "",
            "The command checks the ports and the PostgreSQL version,"
                    + " writes the configuration to /etc/pgregent and starts the"
                    + " service pgregent. If a check fails, nothing is changed, and the same token can be used again.",
            "",
            "A machine that 'regent recover' has removed is erased first, after you have typed the cluster's name."
                    + " --yes does not answer that question.",
            ""
        },
        footer = {
            "",
            "Examples",
            "  sudo regent join regent1-...          other users of this machine can see the token in the process list",
            "  sudo regent join                      prompts for the token",
            "  sudo regent join --yes < FILE         reads the token from a file"
        })
public final class JoinCommand extends SetupCommand {

    @Parameters(
            arity = "0..1",
            paramLabel = "TOKEN",
            description = "The token. If omitted, it is read from standard input.")
    private Optional<String> given = Optional.empty();

    @Option(
            names = "--witness",
            description = "Only vote in the quorum, without PostgreSQL. Two nodes need a witness to survive a failure.")
    private boolean witness;

    @Mixin
    private Machine.Options local = new Machine.Options();

    @Override
    void run() throws IOException, GeneralSecurityException, ConfigException, CtlException, InterruptedException {
        Token token = Token.parse((given.isPresent() ? given.get() : readToken()).strip());
        Optional<FormerNode> former = FormerNode.stopped(configDir);
        Machine machine = new Machine(local, configDir, witness, token.inviter().host(), former);
        Node node = machine.node();
        machine.confirmDisablingDebianServer(
                "a new node starts empty, so stop and disable that server, or use another --port");
        KeyPair keys = Authority.newKeys();
        System.out.println("Joining " + token.inviter().host() + " as " + node.name() + " (" + node.address() + ").");
        try (Channel channel = Channel.connect(token)) {
            String outcome = "Nothing was changed on this machine";
            try {
                channel.send(
                        new Channel.Hello(token.secret(), node, keys.getPublic().getEncoded()));
                Channel.Offer offer = channel.await(Channel.Offer.class, SetupCommand::show);
                NodeFiles.Layout layout = machine.newLayout(offer.postgresVersion());
                Channel.requireReachable(node.name(), offer.mustReach());
                PoolerChoice.requireFit(node, List.of(node.address()), offer.pooler());
                List<QuorumRecovery> recoveries = recoveriesIn(offer);
                if (former.isPresent()) {
                    former.get().confirm(recoveries);
                }
                channel.send(Resources.of(layout));

                Channel.Install install = channel.await(Channel.Install.class, SetupCommand::show);
                if (former.isPresent()) {
                    former.get().requireStopped();
                    outcome = "The former node on this machine is erased, or partly so; join again";
                    former.get().erase();
                }
                machine.install(NodeFiles.of(node, keys.getPrivate(), install, layout));
                channel.send(new Channel.Ready());

                channel.await(Channel.Start.class, SetupCommand::show);
                if (!recoveries.isEmpty()) {
                    new RecoveryRecords(layout.quorum()).save(recoveries);
                }
                outcome = "This node keeps its configuration; see 'regentctl list'";
                machine.start(() -> {});
                channel.send(new Channel.Ready());
                System.out.println(
                        channel.await(Channel.Done.class, SetupCommand::show).text());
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

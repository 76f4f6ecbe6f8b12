package org.pgregent.launcher.run;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.util.List;
import java.util.function.Consumer;
import org.pgregent.config.LauncherConfig;
import org.pgregent.config.RestConfig;
import org.pgregent.config.plugin.ProviderCatalog;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.config.schema.Document;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.dcs.spi.DcsProvider;
import org.pgregent.host.tls.ReloadingTls;
import org.pgregent.jdbc.Cluster;

/**
 * The implementation behind {@link org.pgregent.PgRegent}: an agent that handles no signals, does not
 * configure logging, and ignores the {@code PATRONI_*} variables.
 */
public final class EmbeddedNode {

    private final Node node;
    private volatile RestConfig rest;

    /** Creates the node. {@code watcher} runs after each HA cycle; it must return quickly and must not throw. */
    public EmbeddedNode(EmbeddedConfig source, List<DcsProvider> providers, Consumer<StatusBoard.Cycle> watcher)
            throws ConfigException {
        Node.refuseRoot();
        Document document = source.read();
        ProviderCatalog catalog =
                providers.isEmpty() ? ProviderCatalog.of(document.values()) : ProviderCatalog.of(providers);
        LauncherConfig config = LauncherConfig.parse(document, catalog);
        this.rest = config.rest();
        this.node = new Node(config, catalog, source::read, next -> rest = next.rest());
        node.onCycle(watcher);
    }

    /** Runs until stopped and returns the exit code. Calls {@code onListening} once the REST port is bound. */
    public int run(Runnable onListening) throws ConfigException {
        node.listenEarly(onListening);
        return node.run(() -> {});
    }

    /** Returns the reason for a nonzero exit code. */
    public String exitMessage() {
        return node.exitMessage().orElse("an internal error occurred, see the log; start a new agent");
    }

    /** Connects to this node's REST API, with the credentials and TLS settings of its requests to other members. */
    public Cluster connect() {
        RestConfig current = rest;
        Cluster.Builder builder = Cluster.builder(List.of(URI.create(current.apiUrl())));
        current.outgoingCredentials()
                .map(pair -> pair.split(":", 2))
                .ifPresent(pair -> builder.credentials(pair[0], pair[1]));
        try {
            return builder.sslContext(ReloadingTls.of(current.outgoing()).context())
                    .connect();
        } catch (IOException e) {
            throw new UncheckedIOException(e.getMessage(), e);
        }
    }

    public void stop() {
        node.stop();
    }

    public void reload() {
        node.reload();
    }
}

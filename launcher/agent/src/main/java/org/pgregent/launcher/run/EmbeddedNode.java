package org.pgregent.launcher.run;

import java.nio.file.Path;
import java.util.Map;
import java.util.function.Consumer;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.launcher.config.ConfigReloader;
import org.pgregent.launcher.config.LauncherConfig;
import org.pgregent.launcher.config.schema.ConfigException;
import org.pgregent.launcher.config.schema.Document;
import org.pgregent.launcher.config.source.ConfigSource;
import org.pgregent.launcher.config.source.LegacyLayouts;
import org.pgregent.launcher.plugin.ProviderCatalog;
import org.pgregent.launcher.security.AsUser;

/**
 * The implementation behind {@link org.pgregent.PgRegent}: an agent that handles no signals, does not
 * configure logging, and ignores the {@code PATRONI_*} variables.
 */
public final class EmbeddedNode {

    private final Node node;

    private EmbeddedNode(ConfigReloader.Source source, Consumer<StatusBoard.Cycle> watcher) throws ConfigException {
        if (AsUser.isRunningAsRoot()) {
            throw new ConfigException(
                    "PostgreSQL cannot run as root: start this application as the user who owns the data directory");
        }
        Document document = source.read();
        ProviderCatalog catalog = ProviderCatalog.of(document.values());
        this.node = new Node(LauncherConfig.parse(document, catalog), catalog, source, next -> {});
        node.onCycle(watcher);
    }

    /** Creates the node. {@code watcher} runs after each HA cycle; it must return quickly and must not throw. */
    public static EmbeddedNode of(Path files, Consumer<StatusBoard.Cycle> watcher) throws ConfigException {
        return new EmbeddedNode(() -> ConfigSource.readExisting(files, Map.of()), watcher);
    }

    public static EmbeddedNode of(Map<String, Object> configuration, Consumer<StatusBoard.Cycle> watcher)
            throws ConfigException {
        return new EmbeddedNode(() -> LegacyLayouts.upgrade(Document.of(configuration, "the program")), watcher);
    }

    public int run(Runnable onStarted) throws ConfigException {
        return node.run(onStarted);
    }

    public void stop() {
        node.stop();
    }

    public void reload() {
        node.reload();
    }
}

package org.pgregent.config;

import java.util.List;
import java.util.function.Consumer;
import org.pgregent.config.plugin.ProviderCatalog;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.config.schema.Document;
import org.pgregent.config.source.ConfigDiff;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Reloads the local configuration. An invalid one is rejected as a whole, and the previous one stays in effect. */
public final class ConfigReloader {

    private static final Logger LOG = LoggerFactory.getLogger(ConfigReloader.class);

    @FunctionalInterface
    public interface Source {
        Document read() throws ConfigException;
    }

    private final Source source;
    private final ProviderCatalog catalog;
    private final Consumer<LauncherConfig> applier;
    private LauncherConfig running;

    public ConfigReloader(
            Source source, ProviderCatalog catalog, LauncherConfig running, Consumer<LauncherConfig> applier) {
        this.source = source;
        this.catalog = catalog;
        this.running = running;
        this.applier = applier;
    }

    /** Performs one reload. Synchronized, because a signal may arrive while the previous one is still being handled. */
    public synchronized void run() {
        try {
            Document read = source.read();
            // Also validate the keys that need a restart, so that their errors show now and not at the next start.
            LauncherConfig.parse(read, catalog);
            ConfigDiff diff = ConfigDiff.between(running.document(), read);
            LauncherConfig next = LauncherConfig.parse(diff.merged(), catalog);
            applier.accept(next);
            running = next;
            logChanges(diff);
            next.hints(catalog).forEach(LOG::warn);
        } catch (ConfigException e) {
            LOG.error("Configuration reload failed with the following errors;"
                    + " the previous configuration stays in effect");
            e.problems().forEach(LOG::error);
        }
    }

    private static void logChanges(ConfigDiff diff) {
        if (diff.isEmpty()) {
            LOG.info("No local configuration items changed.");
            return;
        }
        logChanges(diff.now(), "now in effect");
        logChanges(diff.bootstrap(), "used only at bootstrap");
        logChanges(diff.idle(), "ignored by this version");
        if (!diff.restart().isEmpty()) {
            LOG.warn(
                    "These changed settings take effect only after a restart of this agent: {}",
                    String.join(", ", diff.restart()));
        }
    }

    private static void logChanges(List<String> keys, String what) {
        if (!keys.isEmpty()) {
            LOG.info("Configuration reloaded; changed settings {}: {}", what, String.join(", ", keys));
        }
    }
}

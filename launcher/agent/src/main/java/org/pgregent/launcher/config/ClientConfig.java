package org.pgregent.launcher.config;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.model.Conversions;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.launcher.config.schema.ConfigException;
import org.pgregent.launcher.config.schema.DcsKeys;
import org.pgregent.launcher.config.schema.Document;
import org.pgregent.launcher.config.schema.Schema;
import org.pgregent.launcher.config.schema.Section;
import org.pgregent.launcher.config.source.ConfigSource;
import org.pgregent.launcher.config.source.EnvironmentVariables;
import org.pgregent.launcher.plugin.ProviderCatalog;

/** The configuration of a client such as regentctl: an agent's file, or a file with only a DCS section. */
public final class ClientConfig {

    /** The TTL for the client's DCS connection. A client holds no lease, so the TTL is only a timeout. */
    private static final Duration TTL = Duration.ofSeconds(20);

    private static final String NO_DCS =
            "Can not find suitable configuration of distributed configuration store\n" + "Available implementations: ";

    private final Document document;

    private ClientConfig(Document document) {
        this.document = document;
    }

    /** Reads the file, if given, and the {@code PATRONI_*} variables. {@code dcsUrl} replaces the DCS section. */
    public static ClientConfig read(Optional<Path> file, Map<String, String> environment, Optional<String> dcsUrl)
            throws ConfigException {
        boolean variables =
                environment.keySet().stream().anyMatch(name -> name.startsWith(EnvironmentVariables.PREFIX));
        Document document = file.isPresent() || variables ? ConfigSource.read(file, environment) : Document.EMPTY;
        return new ClientConfig(dcsUrl.isPresent() ? withDcsUrl(dcsUrl.get(), document) : document);
    }

    private static Document withDcsUrl(String url, Document document) throws ConfigException {
        DcsUrl dcs = DcsUrl.parse(url);
        Document changed = document;
        for (String section : DcsKeys.SECTIONS) {
            changed = changed.without(List.of(section));
        }
        changed = changed.with(Map.of(dcs.scheme(), dcs.settings()), "--dcs-url");
        return dcs.namespace().isPresent()
                ? changed.with(List.of("namespace"), dcs.namespace().get(), "--dcs-url")
                : changed;
    }

    Document document() {
        return document;
    }

    public Optional<String> scope() {
        return text("scope");
    }

    public Optional<String> text(String path) {
        return document.at(List.of(path.split("\\.")))
                .filter(value -> !(value instanceof Map || value instanceof List))
                .map(Object::toString)
                .filter(text -> !text.isBlank());
    }

    public boolean flag(String path) {
        return text(path).flatMap(Conversions::bool).orElse(false);
    }

    public String basePath(String scope) {
        String namespace = text("namespace")
                .orElseGet(() -> Schema.local().key("namespace").defaultValue());
        return ("/" + namespace + "/" + scope).replaceAll("/+", "/");
    }

    /** Returns {@code user:password} for unsafe (state-changing) REST API requests. */
    public Optional<String> credentials() {
        return credentialsIn("ctl.authentication").or(() -> credentialsIn("restapi.authentication"));
    }

    private Optional<String> credentialsIn(String section) {
        return text(section + ".username")
                .flatMap(user -> text(section + ".password").map(password -> user + ":" + password));
    }

    /** Connects to the DCS as a client, without starting an embedded DCS server. */
    public Dcs connect() throws ConfigException, DcsException {
        ProviderCatalog catalog = ProviderCatalog.of(document.values());
        List<String> problems = new ArrayList<>();
        Optional<LauncherConfig.DcsSection> dcs =
                LauncherConfig.dcs(new Section("", document.values(), problems), catalog, problems);
        if (dcs.isEmpty()) {
            boolean none = DcsKeys.SECTIONS.stream().noneMatch(document.values()::containsKey);
            throw none ? new ConfigException(NO_DCS + catalog.sections()) : new ConfigException(problems);
        }
        // DcsConfig requires a state directory, but a client keeps no state, so this directory is never created.
        Path unusedStateDir = Path.of(System.getProperty("java.io.tmpdir"), "regentctl-keeps-nothing");
        return dcs.get()
                .provider()
                .connectAsClient(
                        new DcsConfig(dcs.get().section(), dcs.get().settings(), "regentctl", unusedStateDir, TTL));
    }

    /** Omits the values, which include passwords. */
    @Override
    public String toString() {
        return "client configuration";
    }
}

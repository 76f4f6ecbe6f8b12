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
import org.pgregent.launcher.plugin.ProviderCatalog;

/**
 * The configuration of a client such as regentctl: where the cluster's keys are, and how its members are
 * asked. An agent's own file will do; so will one with nothing but the section of the store.
 */
public final class ClientConfig {

    /** Nothing is ever put on a lease by a visitor; this only sets how long a connection may stay silent. */
    private static final Duration TTL = Duration.ofSeconds(20);

    private static final String NO_STORE =
            "Can not find suitable configuration of distributed configuration store\n" + "Available implementations: ";

    private final Document document;

    private ClientConfig(Document document) {
        this.document = document;
    }

    /**
     * @param file empty for none: then the {@code PATRONI_*} variables may be enough
     * @param storeUrl in place of the stores that are configured, such as {@code etcd3://10.0.0.7:2379/namespace}; empty for none
     */
    public static ClientConfig read(Optional<Path> file, Map<String, String> environment, Optional<String> storeUrl)
            throws ConfigException {
        boolean variables = environment.keySet().stream().anyMatch(name -> name.startsWith(Variables.PREFIX));
        Document document = file.isPresent() || variables ? ConfigSource.read(file, environment) : Document.EMPTY;
        return new ClientConfig(storeUrl.isPresent() ? at(storeUrl.get(), document) : document);
    }

    private static Document at(String url, Document document) throws ConfigException {
        StoreUrl store = StoreUrl.parse(url);
        Document changed = document;
        for (String section : StoreKeys.SECTIONS) {
            changed = changed.without(List.of(section));
        }
        changed = changed.with(Map.of(store.scheme(), store.settings()), "--dcs-url");
        return store.namespace().isPresent()
                ? changed.with(List.of("namespace"), store.namespace().get(), "--dcs-url")
                : changed;
    }

    Document document() {
        return document;
    }

    public Optional<String> scope() {
        return text("scope");
    }

    /** One value as text; empty if it is missing or empty. */
    public Optional<String> text(String path) {
        return document.at(List.of(path.split("\\.")))
                .filter(value -> !(value instanceof Map || value instanceof List))
                .map(Object::toString)
                .filter(text -> !text.isBlank());
    }

    public boolean flag(String path) {
        return text(path).flatMap(Conversions::bool).orElse(false);
    }

    /** Where the cluster's keys are in the store. */
    public String basePath(String scope) {
        String namespace = text("namespace")
                .orElseGet(() -> Schema.local().key("namespace").fallback());
        return ("/" + namespace + "/" + scope).replaceAll("/+", "/");
    }

    /** {@code user:password} for requests that change something. */
    public Optional<String> credentials() {
        return login("ctl.authentication").or(() -> login("restapi.authentication"));
    }

    private Optional<String> login(String section) {
        return text(section + ".username")
                .flatMap(user -> text(section + ".password").map(password -> user + ":" + password));
    }

    /** A connection to the store, which starts none of its servers. */
    public Dcs connect() throws ConfigException, DcsException {
        ProviderCatalog catalog = ProviderCatalog.of(document.values());
        List<String> problems = new ArrayList<>();
        Optional<LauncherConfig.Store> store =
                LauncherConfig.store(new Section("", document.values(), problems), catalog, problems);
        if (store.isEmpty()) {
            boolean none = StoreKeys.SECTIONS.stream().noneMatch(document.values()::containsKey);
            throw none ? new ConfigException(NO_STORE + catalog.sections()) : new ConfigException(problems);
        }
        // Visitors keep nothing: the folder is never made.
        Path nowhere = Path.of(System.getProperty("java.io.tmpdir"), "regentctl-keeps-nothing");
        return store.get()
                .provider()
                .visit(new DcsConfig(store.get().section(), store.get().settings(), "regentctl", nowhere, TTL));
    }

    /** It holds passwords. */
    @Override
    public String toString() {
        return "configuration of a visitor";
    }
}

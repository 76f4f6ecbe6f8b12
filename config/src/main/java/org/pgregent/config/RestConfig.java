package org.pgregent.config;

import java.nio.file.Path;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import org.pgregent.config.schema.SchemaCheck;
import org.pgregent.config.schema.Section;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.host.tls.TlsFiles;

/**
 * The REST API settings. The {@code outgoing} ones apply to this node's requests to other members.
 *
 * @param administration the TLS settings that are used instead of {@code outgoing} when the agent sends administration
 *     requests to other members
 */
public record RestConfig(
        HostPort listen,
        HostPort connect,
        AccessRules accessRules,
        Optional<Tls> tls,
        Headers headers,
        TlsFiles outgoing,
        int threads,
        int backlog,
        Optional<String> outgoingCredentials,
        TlsFiles administration) {

    /**
     * The access rules for state-changing requests. {@code credentials} is {@code user:password}. An empty allowlist
     * admits all addresses; {@code allowMembers} adds the members to the list.
     */
    public record AccessRules(
            Optional<String> credentials, boolean allowUnauthenticated, List<String> allowlist, boolean allowMembers) {

        public AccessRules {
            allowlist = List.copyOf(allowlist);
        }

        /** Omits the credentials. */
        @Override
        public String toString() {
            return "AccessRules[allowlist=" + allowlist + ", allowMembers=" + allowMembers + "]";
        }
    }

    /** The values of {@code restapi.verify_client}. They select which requests need a client certificate. */
    public enum ClientCertificates {
        NONE,
        /** Only unsafe (state-changing) requests need a client certificate. */
        OPTIONAL,
        REQUIRED
    }

    /** The REST API's TLS settings. {@code suites} lists JDK cipher suites by preference; empty means default. */
    public record Tls(TlsFiles files, List<String> suites, ClientCertificates clients) {
        public Tls {
            suites = List.copyOf(suites);
        }
    }

    /** The extra HTTP response headers. Those in {@code secure} are added only over TLS. */
    public record Headers(Map<String, String> plain, Map<String, String> secure, ServerTokens tokens) {
        public Headers {
            plain = Map.copyOf(plain);
            secure = Map.copyOf(secure);
        }
    }

    /** The level of detail in the {@code Server} response header. */
    public enum ServerTokens {
        MINIMAL,
        PRODUCTONLY,
        ORIGINAL
    }

    /**
     * Parses the {@code restapi} section. The {@code ctl} section supplies the settings for requests to other members.
     */
    static RestConfig read(Section section, Section ctl) {
        HostPort listen = address(
                        section,
                        section.required(
                                "listen", "specify the address and port of the REST API, such as 10.0.0.1:8008"))
                .orElse(new HostPort("127.0.0.1", 8008));
        Optional<String> named = section.text("connect_address");
        HostPort connect = named.flatMap(text -> {
                    Optional<HostPort> address = HostPort.parseLenient(text, -1);
                    if (address.isEmpty() || address.get().isWildcard()) {
                        section.problem(
                                "connect_address",
                                "is not an address that other nodes can connect to",
                                "use host:port");
                    }
                    return address;
                })
                .orElse(listen);
        if (named.isEmpty() && section.has("listen") && listen.isWildcard()) {
            section.problem(
                    "listen",
                    "is a wildcard address, and connect_address is missing",
                    "set " + section.at("connect_address")
                            + " to the host:port at which other members reach this node");
        }
        Optional<String> auth = credentials(section.section("authentication"));
        Section ctlAuth = ctl.section("authentication");
        TlsFiles outgoing = files(ctl, memberCa(section));
        return new RestConfig(
                listen,
                connect,
                new AccessRules(
                        auth,
                        section.flag("allow_unauthenticated"),
                        section.lines("allowlist"),
                        section.flag("allowlist_include_members")),
                tls(section),
                new Headers(
                        section.texts("http_extra_headers"),
                        section.texts("https_extra_headers"),
                        choice(ServerTokens.class, section, "server_tokens")),
                outgoing,
                (int) section.integerOrDefault("thread_pool_size"),
                (int) section.integerOrDefault("request_queue_size"),
                ctlAuth.text("username")
                        .flatMap(user -> ctlAuth.text("password").map(password -> user + ":" + password))
                        .or(() -> auth),
                administration(outgoing, section, ctl));
    }

    /**
     * Returns the TLS settings for administration requests to other members. Like regentctl, the agent verifies their
     * certificates if ctl.cacert or restapi.cafile is set and ctl.insecure is not.
     */
    private static TlsFiles administration(TlsFiles outgoing, Section restapi, Section ctl) {
        if (outgoing.verify() || ctl.flag("insecure")) {
            return outgoing;
        }
        Optional<Path> ca = ctl.text("cacert").or(() -> restapi.text("cafile")).map(Path::of);
        return new TlsFiles(ca, outgoing.certificates(), outgoing.key(), outgoing.keyPassword(), ca.isPresent());
    }

    /** Whether a modifying request needs a password or a client certificate. */
    public boolean authenticatesCallers() {
        return accessRules.credentials().isPresent()
                || tls.filter(each -> each.clients() != ClientCertificates.NONE).isPresent();
    }

    private static Optional<Path> memberCa(Section section) {
        if (section.flag("verify_members") && !section.has("cafile")) {
            section.problem(
                    "verify_members",
                    "needs " + section.at("cafile"),
                    "specify the CA that signed the members' certificates");
        }
        return section.path("cafile").filter(file -> section.flag("verify_members"));
    }

    private static Optional<String> credentials(Section auth) {
        Optional<String> user = auth.text("username");
        Optional<String> password = auth.text("password");
        if (user.isPresent() != password.isPresent()) {
            auth.problem(
                    user.isPresent() ? "password" : "username",
                    "is missing",
                    "set both username and password, or neither");
        }
        return user.flatMap(u -> password.map(p -> u + ":" + p));
    }

    private static Optional<Tls> tls(Section section) {
        ClientCertificates clients = choice(ClientCertificates.class, section, "verify_client");
        Optional<Path> caFile = section.path("cafile");
        List<String> suites = section.text("ciphers").map(Ciphers::select).orElse(List.of());
        if (section.text("ciphers").isPresent() && suites.isEmpty()) {
            section.problem(
                    "ciphers", "matches no cipher suite of this JVM", "use OpenSSL's cipher list format, such as HIGH");
        }
        boolean none = section.text("certfile").isEmpty();
        if (clients != ClientCertificates.NONE && (none || caFile.isEmpty())) {
            // verify_client needs certfile and cafile. Refuse to start rather than admit unverified clients.
            section.problem(
                    "verify_client",
                    "needs " + section.at(none ? "certfile" : "cafile"),
                    none
                            ? "specify this node's certificate, which enables TLS"
                            : "specify the CA file that verifies client certificates");
        }
        TlsFiles files = files(section, clients == ClientCertificates.NONE ? Optional.empty() : caFile);
        return none ? Optional.empty() : Optional.of(new Tls(files, suites, clients));
    }

    /** Reads the certificate and key paths. Peers are verified against {@code caFile}, if it is present. */
    private static TlsFiles files(Section section, Optional<Path> caFile) {
        Optional<Path> certificate = section.path("certfile");
        Optional<Path> key = section.path("keyfile");
        if (key.isPresent() && !section.has("certfile")) {
            section.problem("keyfile", "is set without a certificate", "set " + section.at("certfile"));
        }
        return new TlsFiles(
                caFile,
                certificate,
                certificate.isEmpty() ? Optional.empty() : key,
                section.text("keyfile_password"),
                caFile.isPresent());
    }

    /** Parses an enum value. An unknown value yields the default; {@link SchemaCheck} reports it. */
    private static <E extends Enum<E>> E choice(Class<E> type, Section section, String key) {
        String value = section.textOrDefault(key).toUpperCase(Locale.ROOT);
        boolean known = EnumSet.allOf(type).stream().map(Enum::name).anyMatch(value::equals);
        return Enum.valueOf(type, known ? value : section.defaultValue(key).toUpperCase(Locale.ROOT));
    }

    private static Optional<HostPort> address(Section section, String text) {
        if (text.isEmpty()) {
            return Optional.empty();
        }
        Optional<HostPort> address = HostPort.parseLenient(text, -1);
        if (address.isEmpty()) {
            section.problem("listen", "is not host:port", "use a value such as 10.0.0.1:8008");
        }
        return address;
    }

    public String apiUrl() {
        return (tls.isPresent() ? "https://" : "http://") + connect + "/patroni";
    }

    @Override
    public String toString() {
        return "REST on " + listen + ", reached at " + connect + (tls.isPresent() ? " over TLS" : "");
    }
}

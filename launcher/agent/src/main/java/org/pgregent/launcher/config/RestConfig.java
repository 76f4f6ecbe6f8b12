package org.pgregent.launcher.config;

import java.nio.file.Path;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import org.pgregent.dcs.spi.tls.TlsFiles;
import org.pgregent.launcher.security.Ciphers;

/**
 * Where the REST interface listens, who may ask for what, and how this node asks the others.
 *
 * @param connect under which address others find it
 * @param tls empty for plain HTTP
 * @param outgoing what this node shows to other members
 * @param threads of the server
 * @param outgoingLogin {@code user:password} that this node sends with {@code POST /failsafe}
 */
public record RestConfig(
        Address listen,
        Address connect,
        Rights rights,
        Optional<Tls> tls,
        Headers headers,
        TlsFiles outgoing,
        int threads,
        int backlog,
        Optional<String> outgoingLogin) {

    /**
     * Who may make requests that change something.
     *
     * @param credentials {@code user:password}
     * @param allowUnauthenticated with nothing of all this configured, they are answered for everybody and not only for this host
     *     and the cluster's members; our own setting
     * @param allowlist hosts, addresses and networks; empty for all
     * @param allowMembers the members' addresses count as listed
     */
    public record Rights(
            Optional<String> credentials, boolean allowUnauthenticated, List<String> allowlist, boolean allowMembers) {

        public Rights {
            allowlist = List.copyOf(allowlist);
        }

        /** Without the password. */
        @Override
        public String toString() {
            return "Rights[allowlist=" + allowlist + ", allowMembers=" + allowMembers + "]";
        }
    }

    /** Who has to show a certificate. */
    public enum ClientCertificates {
        NONE,
        /** Requests that change something. */
        OPTIONAL,
        /** Everybody. */
        REQUIRED
    }

    /** @param suites names of the JDK, in order; empty for its own choice */
    public record Tls(TlsFiles files, List<String> suites, ClientCertificates clients) {
        public Tls {
            suites = List.copyOf(suites);
        }
    }

    /**
     * What answers carry.
     *
     * @param secure added over TLS
     * @param tokens how much the header {@code Server} tells
     */
    public record Headers(Map<String, String> plain, Map<String, String> secure, ServerTokens tokens) {
        public Headers {
            plain = Map.copyOf(plain);
            secure = Map.copyOf(secure);
        }
    }

    /** How much the header {@code Server} tells. */
    public enum ServerTokens {
        MINIMAL,
        PRODUCTONLY,
        ORIGINAL
    }

    /** @param ctl how members are called */
    static RestConfig read(Section section, Section ctl) {
        Address listen = address(
                        section,
                        section.required(
                                "listen", "give the address and port of the REST interface, such as 10.0.0.1:8008"))
                .orElse(new Address("127.0.0.1", 8008));
        Optional<String> named = section.text("connect_address");
        Address connect = named.flatMap(text -> {
                    Optional<Address> address = Address.parse(text, -1);
                    if (address.isEmpty() || address.get().isAny()) {
                        section.problem(
                                "connect_address", "is not an address others can connect to", "write host:port");
                    }
                    return address;
                })
                .orElse(listen);
        if (named.isEmpty() && section.has("listen") && listen.isAny()) {
            section.problem(
                    "listen",
                    "names no host, and connect_address is missing",
                    "set " + section.at("connect_address") + " to the host:port other members reach this node at");
        }
        Optional<String> login = credentials(section.section("authentication"));
        Section ctlLogin = ctl.section("authentication");
        return new RestConfig(
                listen,
                connect,
                new Rights(
                        login,
                        section.flag("allow_unauthenticated"),
                        section.lines("allowlist"),
                        section.flag("allowlist_include_members")),
                tls(section),
                new Headers(
                        section.texts("http_extra_headers"),
                        section.texts("https_extra_headers"),
                        choice(ServerTokens.class, section, "server_tokens")),
                files(ctl, Optional.empty()),
                (int) section.wholeOrDefault("thread_pool_size"),
                (int) section.wholeOrDefault("request_queue_size"),
                ctlLogin.text("username")
                        .flatMap(user -> ctlLogin.text("password").map(password -> user + ":" + password))
                        .or(() -> login));
    }

    private static Optional<String> credentials(Section login) {
        Optional<String> user = login.text("username");
        Optional<String> password = login.text("password");
        if (user.isPresent() != password.isPresent()) {
            login.problem(
                    user.isPresent() ? "password" : "username", "is missing beside the other", "give both or none");
        }
        return user.flatMap(u -> password.map(p -> u + ":" + p));
    }

    private static Optional<Tls> tls(Section section) {
        ClientCertificates clients = choice(ClientCertificates.class, section, "verify_client");
        Optional<Path> authorities = section.path("cafile");
        List<String> suites = section.text("ciphers").map(Ciphers::chosen).orElse(List.of());
        if (section.text("ciphers").isPresent() && suites.isEmpty()) {
            section.problem(
                    "ciphers", "matches no cipher that this Java has", "write it as OpenSSL has it, such as HIGH");
        }
        boolean none = section.text("certfile").isEmpty();
        if (clients != ClientCertificates.NONE && (none || authorities.isEmpty())) {
            // Going on without would let in whom this is to keep out.
            section.problem(
                    "verify_client",
                    "needs " + section.at(none ? "certfile" : "cafile"),
                    none
                            ? "name this node's certificate, for without it there is no TLS"
                            : "name the file of the authorities that sign the clients' certificates");
        }
        // Without verify_client, cafile is not used.
        TlsFiles files = files(section, clients == ClientCertificates.NONE ? Optional.empty() : authorities);
        return none ? Optional.empty() : Optional.of(new Tls(files, suites, clients));
    }

    /** @param authorities that sign the other side's certificate; empty if it is not checked */
    private static TlsFiles files(Section section, Optional<Path> authorities) {
        Optional<Path> certificate = section.path("certfile");
        Optional<Path> key = section.path("keyfile");
        if (key.isPresent() && !section.has("certfile")) {
            section.problem("keyfile", "has no certificate beside it", "name that in " + section.at("certfile"));
        }
        return new TlsFiles(
                authorities,
                certificate,
                certificate.isEmpty() ? Optional.empty() : key,
                section.text("keyfile_password"),
                authorities.isPresent());
    }

    /** An unknown word counts as the default here; {@link SchemaCheck} reports it. */
    private static <E extends Enum<E>> E choice(Class<E> type, Section section, String key) {
        String word = section.textOrDefault(key).toUpperCase(Locale.ROOT);
        boolean known = EnumSet.allOf(type).stream().map(Enum::name).anyMatch(word::equals);
        return Enum.valueOf(type, known ? word : section.fallback(key).toUpperCase(Locale.ROOT));
    }

    private static Optional<Address> address(Section section, String text) {
        if (text.isEmpty()) {
            return Optional.empty();
        }
        Optional<Address> address = Address.parse(text, -1);
        if (address.isEmpty()) {
            section.problem("listen", "is not host:port", "write such as 10.0.0.1:8008");
        }
        return address;
    }

    /** Published as {@code api_url}. */
    public String apiUrl() {
        return (tls.isPresent() ? "https://" : "http://") + connect + "/patroni";
    }

    @Override
    public String toString() {
        return "REST on " + listen + ", reached at " + connect + (tls.isPresent() ? " over TLS" : "");
    }
}

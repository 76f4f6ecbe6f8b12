package org.pgregent.config.schema;

import static org.pgregent.config.schema.Key.flag;
import static org.pgregent.config.schema.Key.integer;
import static org.pgregent.config.schema.Key.key;
import static org.pgregent.config.schema.Key.text;

import java.util.List;
import java.util.stream.Stream;

final class RestKeys {

    static final List<Key> ALL = drafts().map(Key.Builder::build).toList();

    private RestKeys() {}

    private static Stream<Key.Builder> drafts() {
        return Stream.of(
                text("restapi.listen", "address and port that the REST API listens on; the address may be empty or *")
                        .required()
                        .reloads()
                        .env(),
                text(
                                "restapi.connect_address",
                                "host:port at which other members reach the REST API; published in the DCS")
                        .defaultDescription("listen")
                        .reloads()
                        .env(),
                text("restapi.authentication.username", "user name required for unsafe (state-changing) requests")
                        .reloads()
                        .env("RESTAPI_USERNAME"),
                text("restapi.authentication.password", "password required for unsafe requests")
                        .secret()
                        .reloads()
                        .env("RESTAPI_PASSWORD"),
                text("restapi.certfile", "server certificate, followed by any intermediate certificates; enables TLS")
                        .reloads()
                        .env(),
                text("restapi.keyfile", "private key of the server certificate")
                        .defaultDescription("certfile")
                        .reloads()
                        .env(),
                text("restapi.keyfile_password", "password of the private key")
                        .secret()
                        .reloads()
                        .env(),
                text("restapi.cafile", "CA certificates for verifying client certificates")
                        .reloads()
                        .env(),
                text("restapi.ciphers", "allowed cipher suites in OpenSSL's format; does not affect TLS 1.3")
                        .defaultDescription("the JVM's defaults")
                        .reloads()
                        .env(),
                text(
                                "restapi.verify_client",
                                "which requests need a client certificate:"
                                        + " none, optional (unsafe requests only) or required (all requests)")
                        .withDefault("none")
                        .oneOf("none", "optional", "required")
                        .reloads()
                        .env(),
                key(Kind.LIST, "restapi.allowlist", "host names, addresses and networks that may send unsafe requests")
                        .defaultDescription("all hosts")
                        .reloads()
                        .env(),
                flag("restapi.allowlist_include_members", "add the addresses of the cluster members to the allowlist")
                        .withDefault(false)
                        .reloads()
                        .env(),
                flag(
                                "restapi.allow_unauthenticated",
                                "if none of authentication, allowlist and verify_client is set,"
                                        + " accept unsafe requests from"
                                        + " any host instead of only from this host and the members")
                        .withDefault(false)
                        .reloads(),
                flag(
                                "restapi.verify_members",
                                "verify the other members' certificates against restapi.cafile"
                                        + " before sending them a request; Patroni does not")
                        .withDefault(false)
                        .reloads(),
                key(Kind.MAP, "restapi.http_extra_headers", "extra headers added to all responses")
                        .reloads()
                        .env(),
                key(Kind.MAP, "restapi.https_extra_headers", "extra headers added to HTTPS responses")
                        .reloads()
                        .env(),
                integer("restapi.request_queue_size", 0, 4096, "TCP listen backlog; values below 50 are raised to 50")
                        .withDefault(5)
                        .env(),
                integer("restapi.thread_pool_size", 1, 1000, "number of threads that handle requests")
                        .withDefault(5)
                        .env(),
                text(
                                "restapi.server_tokens",
                                "content of the Server header:"
                                        + " Minimal (Patroni and its version), ProductOnly, or Original"
                                        + " (the HTTP server's default)")
                        .withDefault("Original")
                        .oneOf("Minimal", "ProductOnly", "Original")
                        .reloads()
                        .env());
    }
}

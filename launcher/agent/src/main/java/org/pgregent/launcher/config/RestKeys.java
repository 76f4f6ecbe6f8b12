package org.pgregent.launcher.config;

import static org.pgregent.launcher.config.Key.flag;
import static org.pgregent.launcher.config.Key.key;
import static org.pgregent.launcher.config.Key.text;
import static org.pgregent.launcher.config.Key.whole;

import java.util.List;
import java.util.stream.Stream;
import org.pgregent.launcher.config.Key.Draft;

/** The section {@code restapi}. */
final class RestKeys {

    static final List<Key> ALL = drafts().map(Draft::build).toList();

    private RestKeys() {}

    private static Stream<Draft> drafts() {
        return Stream.of(
                text("restapi.listen", "address and port of the REST interface; the address may be empty or *")
                        .required()
                        .reloads()
                        .env(),
                text("restapi.connect_address", "where other members reach it; published")
                        .usually("listen")
                        .reloads()
                        .env(),
                text("restapi.authentication.username", "user for unsafe requests")
                        .reloads()
                        .env("RESTAPI_USERNAME"),
                text("restapi.authentication.password", "its password")
                        .secret()
                        .reloads()
                        .env("RESTAPI_PASSWORD"),
                text("restapi.certfile", "certificate, and those between it and its authority; with it, TLS is spoken")
                        .reloads()
                        .env(),
                text("restapi.keyfile", "its key").usually("certfile").reloads().env(),
                text("restapi.keyfile_password", "the key's password")
                        .secret()
                        .reloads()
                        .env(),
                text("restapi.cafile", "certificates that may sign a client's")
                        .reloads()
                        .env(),
                text("restapi.ciphers", "OpenSSL's list of ciphers, for TLS before 1.3")
                        .usually("Java's own choice")
                        .reloads()
                        .env(),
                text(
                                "restapi.verify_client",
                                "who must show a certificate: none, callers that change something (optional), all callers (required)")
                        .or("none")
                        .oneOf("none", "optional", "required")
                        .reloads()
                        .env(),
                key(Kind.LIST, "restapi.allowlist", "who may make unsafe requests: hosts, addresses, networks")
                        .usually("everybody")
                        .reloads()
                        .env(),
                flag("restapi.allowlist_include_members", "members may too")
                        .or(false)
                        .reloads()
                        .env(),
                flag(
                                "restapi.allow_unauthenticated",
                                "with neither authentication, allowlist nor verify_client, take unsafe requests from"
                                        + " everybody, and not only from this host and the members")
                        .or(false)
                        .reloads(),
                key(Kind.MAP, "restapi.http_extra_headers", "added to answers")
                        .reloads()
                        .env(),
                key(Kind.MAP, "restapi.https_extra_headers", "added to answers over TLS")
                        .reloads()
                        .env(),
                whole("restapi.request_queue_size", 0, 4096, "connections that wait to be accepted, 50 at least")
                        .or(5)
                        .env(),
                whole("restapi.thread_pool_size", 1, 1000, "threads that answer")
                        .or(5)
                        .env(),
                text(
                                "restapi.server_tokens",
                                "what the header Server tells: Minimal (Patroni and version), ProductOnly, or Original"
                                        + " (the HTTP server's own)")
                        .or("Original")
                        .oneOf("Minimal", "ProductOnly", "Original")
                        .reloads()
                        .env());
    }
}

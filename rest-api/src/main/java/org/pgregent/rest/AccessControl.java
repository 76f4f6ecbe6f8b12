package org.pgregent.rest;

import java.net.InetAddress;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.time.Duration;
import java.time.Instant;
import java.util.Base64;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.pgregent.config.PageToken;
import org.pgregent.config.RestConfig.AccessRules;
import org.pgregent.config.RestConfig.ClientCertificates;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.HostAndPort;
import org.pgregent.core.model.MemberView;
import org.pgregent.rest.RestApi.Reply;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Authorizes state-changing REST requests. A caller must pass every configured check. If none is configured, only this
 * host and the members are admitted, unless {@code allow_unauthenticated} is on.
 */
final class AccessControl {

    private static final Logger LOG = LoggerFactory.getLogger(AccessControl.class);
    private static final String BEARER = "Bearer ";
    private static final String SCHEME = "basic ";

    private final Supplier<Optional<ClusterView>> cluster;
    private final MemberAddressCache addressCache = new MemberAddressCache();
    private volatile Configured configured;

    private record Configured(AccessRules rules, AllowList list, boolean certificates, Optional<PageToken> tokens) {
        boolean hasAnyCheck() {
            return rules.credentials().isPresent() || hasAllowlist() || certificates;
        }

        boolean hasAllowlist() {
            return !rules.allowlist().isEmpty() || rules.allowMembers();
        }
    }

    AccessControl(Supplier<Optional<ClusterView>> cluster, AccessRules rights, ClientCertificates certificates) {
        this.cluster = cluster;
        this.configured = configured(rights, certificates);
        warnIfUnprotected(configured);
    }

    /** Applies new settings from the next request on. Resolves the host names in the allowlist. */
    void reconfigure(AccessRules rights, ClientCertificates certificates) {
        Configured before = configured;
        configured = configured(rights, certificates);
        if (!before.rules().equals(rights) || before.certificates() != configured.certificates()) {
            warnIfUnprotected(configured);
        }
    }

    private static Configured configured(AccessRules rights, ClientCertificates certificates) {
        return new Configured(
                rights,
                new AllowList(rights.allowlist()),
                certificates != ClientCertificates.NONE,
                rights.credentials().map(PageToken::new));
    }

    private static void warnIfUnprotected(Configured now) {
        if (!now.hasAnyCheck()) {
            LOG.warn(
                    "restapi.authentication is not set: {}",
                    now.rules().allowUnauthenticated()
                            ? "anyone who can reach the REST API may change this cluster,"
                                    + " because restapi.allow_unauthenticated is on"
                            : "only this host and the cluster members may change this cluster through the REST API");
        }
    }

    Optional<Reply> refusal(Route route, Caller caller) {
        return switch (route.access) {
            case ANYONE -> Optional.empty();
            case OPERATOR -> isLocalOrMember(caller.from()) ? Optional.empty() : refusal(caller);
            case VIEWER -> isLocalOrMember(caller.from()) ? Optional.empty() : refusalOfViewer(caller);
            case AUTHENTICATED ->
                requiresAuthentication()
                        ? refusal(caller)
                        : Optional.of(Reply.text(
                                403, "this request needs a password: set restapi.authentication on this node"));
            case ADMINISTRATOR -> refusal(caller);
            case PRIMARY -> refusalOfFailsafe(caller);
        };
    }

    /**
     * Returns a refusal unless the caller may view the status page. The reply asks for Bearer authentication, because
     * Basic would make a browser prompt for the API password, which also permits a failover.
     */
    private Optional<Reply> refusalOfViewer(Caller caller) {
        return refusal(caller)
                .filter(refusal -> refusal.status() != 401 || !hasToken(caller))
                .map(refusal -> refusal.with(Map.of("WWW-Authenticate", "Bearer realm=\"pgregent\"")));
    }

    private boolean hasToken(Caller caller) {
        return caller.authorization()
                .filter(header -> header.startsWith(BEARER))
                .flatMap(header -> configured
                        .tokens()
                        .filter(tokens -> tokens.accepts(header.substring(BEARER.length()), Instant.now())))
                .isPresent();
    }

    Optional<Reply> refusal(Caller caller) {
        return refusal(caller, this::isMember);
    }

    /**
     * Authorizes {@code POST /failsafe}, which a primary sends when it cannot reach the DCS. The addresses in the
     * /failsafe key count as member addresses, because the primary's member key may have expired. If authentication is
     * required and there is no allowlist, an authenticated caller may connect from any address.
     */
    Optional<Reply> refusalOfFailsafe(Caller caller) {
        boolean anyAddress =
                requiresAuthentication() && configured.rules().allowlist().isEmpty();
        return refusal(
                caller,
                from -> anyAddress
                        || isMember(from)
                        || cluster.get().stream()
                                .flatMap(view -> view.failsafeMap().apiUrls().values().stream())
                                .anyMatch(url -> isAddressOf(url, from)));
    }

    private Optional<Reply> refusal(Caller caller, Predicate<InetAddress> member) {
        Configured now = configured;
        InetAddress from = caller.from();
        if (!now.hasAnyCheck()) {
            return now.rules().allowUnauthenticated() || from.isLoopbackAddress() || member.test(from)
                    ? Optional.empty()
                    : Optional.of(denied());
        }
        if (now.hasAllowlist() && !now.list().contains(from) && !(now.rules().allowMembers() && member.test(from))) {
            return Optional.of(denied());
        }
        if (now.certificates() && !caller.certified()) {
            return Optional.of(Reply.text(403, "client certificate required"));
        }
        return now.rules().credentials().flatMap(expected -> unauthenticated(expected, caller.authorization()));
    }

    boolean requiresAuthentication() {
        Configured now = configured;
        return now.rules().credentials().isPresent() || now.certificates();
    }

    private static Reply denied() {
        return Reply.text(403, "Access is denied");
    }

    private static Optional<Reply> unauthenticated(String credentials, Optional<String> authorization) {
        Optional<String> given = authorization
                .filter(header -> header.toLowerCase(Locale.ROOT).startsWith(SCHEME))
                .map(header -> header.substring(SCHEME.length()).strip());
        if (given.isEmpty()) {
            return Optional.of(Reply.text(401, "no auth header received"));
        }
        return credentialsMatch(credentials, given.get())
                ? Optional.empty()
                : Optional.of(Reply.text(401, "not authenticated"));
    }

    /** Compares the credentials in constant time, to prevent timing attacks. */
    private static boolean credentialsMatch(String credentials, String base64) {
        try {
            return MessageDigest.isEqual(
                    Base64.getDecoder().decode(base64), credentials.getBytes(StandardCharsets.UTF_8));
        } catch (IllegalArgumentException notBase64) {
            return false;
        }
    }

    boolean isLocalOrMember(InetAddress from) {
        return from.isLoopbackAddress() || isMember(from);
    }

    private boolean isMember(InetAddress from) {
        return cluster.get().map(ClusterView::members).stream()
                .flatMap(members -> members.stream().map(MemberView::apiUrl).flatMap(Optional::stream))
                .anyMatch(url -> isAddressOf(url, from));
    }

    /** Returns the addresses of the members without waiting for DNS. */
    Set<InetAddress> memberAddresses() {
        return cluster.get().stream()
                .flatMap(view -> view.members().stream())
                .flatMap(member -> member.apiUrl().flatMap(AccessControl::hostOf).stream())
                .flatMap(host -> addressCache.addressesOf(host, Duration.ZERO).stream())
                .collect(Collectors.toSet());
    }

    private boolean isAddressOf(String url, InetAddress from) {
        return hostOf(url)
                .filter(host -> addressCache.addressesOf(host).contains(from))
                .isPresent();
    }

    private static Optional<String> hostOf(String url) {
        try {
            return HostAndPort.of(URI.create(url), 80).map(HostAndPort::host);
        } catch (IllegalArgumentException notAnAddress) {
            return Optional.empty();
        }
    }
}

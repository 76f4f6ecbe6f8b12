package org.pgregent.launcher.rest;

import java.net.InetAddress;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.Base64;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.HostAndPort;
import org.pgregent.core.model.MemberView;
import org.pgregent.launcher.config.RestConfig.ClientCertificates;
import org.pgregent.launcher.config.RestConfig.Rights;
import org.pgregent.launcher.rest.RestApi.Reply;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Who may make requests that change something. A caller has to pass all that is configured: a list of addresses, a certificate,
 * user and password. If none of it is configured: callers on this host and the cluster's members, unless {@code
 * allow_unauthenticated} admits all.
 */
final class Access {

    private static final Logger LOG = LoggerFactory.getLogger(Access.class);
    private static final String SCHEME = "basic ";

    private final Supplier<Optional<ClusterView>> cluster;
    private final MemberNames names = new MemberNames();
    private volatile Configured configured;

    private record Configured(Rights rights, AllowList list, boolean certificates) {
        /** There is something to tell friends from strangers by. */
        boolean isAny() {
            return rights.credentials().isPresent() || listed() || certificates;
        }

        boolean listed() {
            return !rights.allowlist().isEmpty() || rights.allowMembers();
        }
    }

    /** @param cluster as last seen */
    Access(Supplier<Optional<ClusterView>> cluster, Rights rights, ClientCertificates certificates) {
        this.cluster = cluster;
        this.configured = configured(rights, certificates);
        tell(configured);
    }

    /**
     * With neither lists nor certificates.
     *
     * @param credentials {@code user:password}
     * @param allowAll {@code restapi.allow_unauthenticated}
     */
    Access(Supplier<Optional<ClusterView>> cluster, Optional<String> credentials, boolean allowAll) {
        this(cluster, new Rights(credentials, allowAll, List.of(), false), ClientCertificates.NONE);
    }

    /** From the next request on. Host names are looked up here. */
    void reconfigure(Rights rights, ClientCertificates certificates) {
        Configured before = configured;
        configured = configured(rights, certificates);
        if (!before.rights().equals(rights) || before.certificates() != configured.certificates()) {
            tell(configured);
        }
    }

    private static Configured configured(Rights rights, ClientCertificates certificates) {
        return new Configured(rights, new AllowList(rights.allowlist()), certificates != ClientCertificates.NONE);
    }

    private static void tell(Configured now) {
        if (!now.isAny()) {
            LOG.warn(
                    "restapi.authentication is not set: {}",
                    now.rights().allowUnauthenticated()
                            ? "by restapi.allow_unauthenticated everybody who reaches the REST interface may change this cluster"
                            : "only this host and the members' addresses may change this cluster over REST");
        }
    }

    /** Why this caller may not change anything, if it may not. */
    Optional<Reply> refusal(Caller caller) {
        return refusal(caller, this::isMember);
    }

    /**
     * The same for {@code POST /failsafe}, with which a caller can hold off a failover. The primary's member key may have expired, so the
     * addresses in the failsafe key count as members. A caller that must log in is checked against {@code allowlist} only if that is set.
     */
    Optional<Reply> refusalOfFailsafe(Caller caller) {
        boolean anyAddress = wantsLogin() && configured.rights().allowlist().isEmpty();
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
        if (!now.isAny()) {
            return now.rights().allowUnauthenticated() || from.isLoopbackAddress() || member.test(from)
                    ? Optional.empty()
                    : Optional.of(denied());
        }
        if (now.listed() && !now.list().contains(from) && !(now.rights().allowMembers() && member.test(from))) {
            return Optional.of(denied());
        }
        if (now.certificates() && !caller.certified()) {
            return Optional.of(Reply.text(403, "client certificate required"));
        }
        return now.rights().credentials().flatMap(right -> unauthenticated(right, caller.authorization()));
    }

    /** Callers who change something have to show a password or a certificate. */
    boolean wantsLogin() {
        Configured now = configured;
        return now.rights().credentials().isPresent() || now.certificates();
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
        return isRight(credentials, given.get()) ? Optional.empty() : Optional.of(Reply.text(401, "not authenticated"));
    }

    /** In a time that tells nothing about how much of it was right. */
    private static boolean isRight(String credentials, String base64) {
        try {
            return MessageDigest.isEqual(
                    Base64.getDecoder().decode(base64), credentials.getBytes(StandardCharsets.UTF_8));
        } catch (IllegalArgumentException notBase64) {
            return false;
        }
    }

    /** On this host, or a member. */
    boolean isNear(InetAddress from) {
        return from.isLoopbackAddress() || isMember(from);
    }

    private boolean isMember(InetAddress from) {
        return cluster.get().map(ClusterView::members).stream()
                .flatMap(members -> members.stream().map(MemberView::apiUrl).flatMap(Optional::stream))
                .anyMatch(url -> isAddressOf(url, from));
    }

    private boolean isAddressOf(String url, InetAddress from) {
        try {
            Optional<HostAndPort> at = HostAndPort.of(URI.create(url), 0);
            return at.isPresent() && names.addressesOf(at.get().host()).contains(from);
        } catch (IllegalArgumentException notAnAddress) {
            return false;
        }
    }
}

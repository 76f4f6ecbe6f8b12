package org.pgregent.dcs.consul;

import java.net.URI;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.dcs.spi.SettingsReader;
import org.pgregent.host.tls.TlsFiles;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The {@code consul} section of the configuration. Its {@code consistency} setting applies only to watches. */
record ConsulSettings(
        String section,
        URI address,
        Optional<String> token,
        Optional<TlsFiles> tls,
        Optional<String> datacenter,
        WatchMode watchMode,
        Optional<Registration> registration) {

    enum WatchMode {
        DEFAULT,
        CONSISTENT,
        STALE
    }

    /** The settings for registering this node as a Consul service; {@code tags} excludes the role tags. */
    record Registration(List<String> tags, String checkInterval, Optional<String> checkTlsServerName) {
        Registration {
            tags = tags.stream().sorted().toList();
        }
    }

    static final Map<String, Object> DEFAULTS = Map.of(
            "host", "127.0.0.1",
            "port", 8500,
            "scheme", "http",
            "verify", true,
            "consistency", "default",
            "register_service", false,
            "service_check_interval", "5s");

    private static final Logger LOG = LoggerFactory.getLogger(ConsulSettings.class);
    private static final Pattern DURATION = Pattern.compile("([0-9]+(\\.[0-9]+)?(ns|us|ms|s|m|h))+");

    static ConsulSettings parse(String section, Map<String, Object> settings) throws DcsRefusedException {
        SettingsReader in = new SettingsReader(section, settings, DEFAULTS);
        Optional<String> url = in.text("url");
        URI address = url.isPresent() ? url(in, url.get()) : hostAndPort(in);
        if (address.getScheme().equals("http")
                && Stream.of("cacert", "cert").anyMatch(key -> in.value(key).isPresent())) {
            LOG.warn(
                    "{}.cacert and .cert have no effect with the scheme http,"
                            + " and the token is sent in clear text: use the scheme https",
                    section);
        }
        Optional<String> token = secret(in, "token").map(String::strip);
        if (token.filter(text -> !text.matches("\\p{Print}+")).isPresent()) {
            // Reject the token here, because the HTTP client would reveal it in the message of its exception.
            in.problem("token", "has a character that is not allowed in an HTTP header", "copy the token again");
        }
        return in.check(new ConsulSettings(
                section,
                address,
                token,
                address.getScheme().equals("https") ? Optional.of(tls(in)) : Optional.empty(),
                in.text("dc"),
                watchMode(in),
                in.flag("register_service") ? Optional.of(registration(in)) : Optional.empty()));
    }

    /** Omits the ACL token and the key password, so that the result can be logged. */
    @Override
    public String toString() {
        return section + " at " + address;
    }

    private static URI url(SettingsReader in, String url) throws DcsRefusedException {
        try {
            URI given = URI.create(url);
            String scheme = String.valueOf(given.getScheme()).toLowerCase(Locale.ROOT);
            boolean bare = given.getUserInfo() == null
                    && (given.getPath() == null || given.getPath().matches("/?"))
                    && given.getQuery() == null;
            if (scheme.matches("https?") && hasHost(given) && bare) {
                return URI.create(scheme + "://" + HostPort.parse(given.getRawAuthority(), port(in)));
            }
        } catch (IllegalArgumentException notAUrl) {
            // Both messages omit the URL because it might contain a password.
            throw in.refused("url", "is not a valid URL", "use the form http://host:port or https://host:port");
        }
        throw in.refused(
                "url",
                "is not of the form http://host:port",
                "give only scheme, host and port, and put an ACL token in " + in.section() + ".token");
    }

    private static URI hostAndPort(SettingsReader in) throws DcsRefusedException {
        String scheme = in.text("scheme").orElseThrow().toLowerCase(Locale.ROOT);
        if (!scheme.matches("https?")) {
            throw in.refused("scheme", "is '" + scheme + "'", "set it to http or https");
        }
        String host = in.text("host").orElseThrow();
        try {
            Optional<URI> address = HostPort.parseLenient(host, -1)
                    .or(() -> HostPort.parseLenient(host, port(in)))
                    .map(server -> URI.create(scheme + "://" + server));
            if (address.isPresent() && hasHost(address.get())) {
                return address.get();
            }
        } catch (IllegalArgumentException ignored) {
            // The host is not valid in a URI; the throw below reports that as a configuration error.
        }
        throw in.refused("host", "is '" + host + "'", "use the form host:port, with a port from 1 to 65535");
    }

    /** {@link URI#getHost} is null for a name with an underscore, which Docker Compose generates. */
    private static boolean hasHost(URI uri) {
        boolean looksLikeHost =
                uri.getRawAuthority() != null && uri.getRawAuthority().matches("[\\w.-]+(:\\d+)?");
        return uri.getHost() != null || looksLikeHost;
    }

    private static int port(SettingsReader in) {
        return (int) in.number("port", 1, 65535, "use a number from 1 to 65535").orElse(1);
    }

    private static TlsFiles tls(SettingsReader in) throws DcsRefusedException {
        Optional<Path> cert = in.path("cert");
        Optional<Path> key = in.path("key");
        if (key.isPresent() && cert.isEmpty()) {
            throw in.refused("key", "is set without cert", "set " + in.section() + ".cert to the certificate file");
        }
        return new TlsFiles(in.path("cacert"), cert, key, secret(in, "key_password"), in.flag("verify"));
    }

    private static WatchMode watchMode(SettingsReader in) throws DcsRefusedException {
        String mode = in.text("consistency").orElseThrow();
        try {
            return WatchMode.valueOf(mode.toUpperCase(Locale.ROOT));
        } catch (IllegalArgumentException e) {
            throw in.refused("consistency", "is '" + mode + "'", "set it to default, consistent or stale");
        }
    }

    private static Registration registration(SettingsReader in) {
        String interval = in.text("service_check_interval").orElseThrow();
        if (!DURATION.matcher(interval).matches()) {
            in.problem("service_check_interval", "is '" + interval + "'", "set it to a duration such as 5s");
        }
        return new Registration(in.list("service_tags"), interval, in.text("service_check_tls_server_name"));
    }

    private static Optional<String> secret(SettingsReader in, String key) {
        return in.verbatim(key).filter(text -> !text.isBlank());
    }
}

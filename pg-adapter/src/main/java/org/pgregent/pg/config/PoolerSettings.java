package org.pgregent.pg.config;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import org.pgregent.core.model.Conversions;
import org.pgregent.core.model.DynamicConfig;

/**
 * The section {@code pooler} of the dynamic configuration.
 *
 * @param minimumVersion the oldest PgBouncer that may be started
 * @param parameters the settings for pgbouncer.ini
 * @param errors a sentence for each value that is ignored
 */
public record PoolerSettings(
        boolean enabled,
        int port,
        PgBouncerVersion minimumVersion,
        SortedMap<String, String> parameters,
        List<String> errors) {

    public static final String KEY = "pooler";
    public static final int PORT = 6432;
    public static final String MINIMUM_VERSION = "minimum_version";

    /** The option with which an operator accepts a PgBouncer that has security advisories. */
    public static final String ACCEPT_OPTION = "--accept-pgbouncer-advisories";

    private static final String MAX_CLIENTS = "2000";

    /**
     * Only sizes and timeouts may be set, because PgBouncer's other settings decide who gets in and whether it can
     * pause.
     */
    public static final List<String> PARAMETERS = List.of(
            "default_pool_size",
            "min_pool_size",
            "reserve_pool_size",
            "reserve_pool_timeout",
            "max_client_conn",
            "max_db_connections",
            "max_user_connections",
            "max_prepared_statements",
            "query_timeout",
            "query_wait_timeout",
            "client_idle_timeout",
            "client_login_timeout",
            "idle_transaction_timeout",
            "server_idle_timeout",
            "server_lifetime",
            "tcp_user_timeout",
            "log_connections",
            "log_disconnections");

    public static PoolerSettings of(DynamicConfig config) {
        Map<String, Object> section = config.section(KEY);
        List<String> errors = new ArrayList<>();
        Optional<Long> port = Conversions.integer(Objects.requireNonNullElse(section.get("port"), PORT), "")
                .filter(number -> number >= 1024 && number <= 65535);
        if (port.isEmpty()) {
            errors.add("pooler.port is " + section.get("port") + ", but must be from 1024 to 65535");
        }
        SortedMap<String, String> parameters = new TreeMap<>(Map.of(
                "max_client_conn",
                MAX_CLIENTS,
                "max_prepared_statements",
                "200",
                "server_idle_timeout",
                "60",
                "tcp_user_timeout",
                "10000",
                "log_connections",
                "0",
                "log_disconnections",
                "0"));
        new DynamicConfig(section).section("parameters").forEach((name, value) -> {
            if (!PARAMETERS.contains(name)) {
                errors.add("pooler.parameters." + name + " cannot be set; the parameters are "
                        + String.join(", ", PARAMETERS));
            } else if (name.matches("max_client_conn|default_pool_size")
                    && String.valueOf(value).equals("0")) {
                errors.add("pooler.parameters." + name + " must be at least 1");
            } else if (String.valueOf(value).matches("0|[1-9]\\d{0,6}")) {
                parameters.put(name, String.valueOf(value));
            } else {
                errors.add(
                        "pooler.parameters." + name + " is " + value + ", but must be a whole number without a unit");
            }
        });
        return new PoolerSettings(
                Optional.ofNullable(section.get("enabled"))
                        .flatMap(Conversions::bool)
                        .orElse(false),
                port.map(Long::intValue).orElse(PORT),
                minimumVersion(section, errors),
                parameters,
                errors);
    }

    private static PgBouncerVersion minimumVersion(Map<String, Object> section, List<String> errors) {
        Object value = section.get(MINIMUM_VERSION);
        if (value == null) {
            return PgBouncerVersion.OLDEST_SUPPORTED;
        }
        Optional<PgBouncerVersion> version = PgBouncerVersion.in(value.toString());
        if (version.isEmpty()) {
            errors.add("pooler.minimum_version is " + value + ", but must have three parts, such as "
                    + PgBouncerVersion.OLDEST_SAFE);
        }
        return version.orElse(PgBouncerVersion.OLDEST_SAFE);
    }

    /**
     * Returns the settings that enable the pooler. Whether the operator accepts known security defects is stored as a
     * minimum PgBouncer version. That way the choice also applies to nodes added later, and a newer agent that knows of
     * more defects does not reject a PgBouncer that was already accepted.
     */
    public static Map<String, Object> enabling(boolean acceptsAdvisories) {
        PgBouncerVersion minimum = acceptsAdvisories ? PgBouncerVersion.OLDEST_SUPPORTED : PgBouncerVersion.OLDEST_SAFE;
        return Map.of("enabled", true, MINIMUM_VERSION, minimum.toString());
    }

    public int maxClients() {
        return Integer.parseInt(parameters.getOrDefault("max_client_conn", MAX_CLIENTS));
    }
}

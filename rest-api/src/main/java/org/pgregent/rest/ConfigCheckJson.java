package org.pgregent.rest;

import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.MemoryLimit;
import org.pgregent.operations.pooler.IncludedPooler;
import org.pgregent.pg.config.ParameterCheck;
import org.pgregent.pg.config.PoolerSettings;

/** Builds the response to {@code POST /regent/check-config}: why parts of a dynamic configuration would not work on this node. */
public final class ConfigCheckJson {

    private ConfigCheckJson() {}

    public static Map<String, Object> of(Map<String, ?> request, ParameterCheck check, IncludedPooler pooler) {
        DynamicConfig proposed = new DynamicConfig(new LinkedHashMap<>(request));
        PoolerSettings wanted = PoolerSettings.of(proposed);
        List<String> errors = new ArrayList<>(wanted.errors());
        Map<String, String> parameters = new TreeMap<>();
        proposed.section("parameters")
                .forEach((name, value) -> parameters.put(name.toLowerCase(Locale.ROOT), String.valueOf(value)));
        try {
            if (wanted.enabled()) {
                pooler.obstacle(wanted).ifPresent(errors::add);
            }
            if (!parameters.isEmpty()) {
                errors.addAll(check.errors(parameters, MemoryLimit.ofThisProcess()));
            }
            return Map.of("errors", errors);
        } catch (PostgresException | IOException e) {
            return Map.of("errors", errors, "incomplete", String.valueOf(e.getMessage()));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return Map.of("errors", errors, "incomplete", "the agent is shutting down");
        }
    }
}

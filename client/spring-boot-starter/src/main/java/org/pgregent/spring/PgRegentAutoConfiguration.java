package org.pgregent.spring;

import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.pgregent.jdbc.Driver;
import org.springframework.beans.factory.config.BeanFactoryPostProcessor;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.env.ConfigurableEnvironment;
import org.springframework.core.env.EnumerablePropertySource;
import org.springframework.core.env.MapPropertySource;

/**
 * Makes a {@code jdbc:pgregent:} URL work. It uses no class of Spring Boot itself, so one jar serves its versions 3 and
 * 4.
 */
@Configuration(proxyBeanMethods = false)
public final class PgRegentAutoConfiguration {

    /** Called by Spring. */
    public PgRegentAutoConfiguration() {}

    /** Spring Boot derives the driver only from the URLs that it knows. */
    @Bean
    static BeanFactoryPostProcessor pgregentDriverName(ConfigurableEnvironment environment) {
        Map<String, Object> names = new HashMap<>();
        // These three are also found under the names of environment variables.
        Set<String> prefixes = new HashSet<>(Set.of("spring.datasource", "spring.flyway", "spring.liquibase"));
        environment.getPropertySources().stream()
                .filter(EnumerablePropertySource.class::isInstance)
                .flatMap(source -> Stream.of(((EnumerablePropertySource<?>) source).getPropertyNames())
                        .filter(name -> name.endsWith(".url") && PoolGates.isOurs(source.getProperty(name))))
                .forEach(name -> prefixes.add(name.substring(0, name.lastIndexOf('.'))));
        for (String prefix : prefixes) {
            if (PoolGates.isOurs(environment.getProperty(prefix + ".url"))) {
                names.put(prefix + ".driver-class-name", Driver.class.getName());
            }
        }
        return beans -> environment.getPropertySources().addLast(new MapPropertySource("pgregent", names));
    }

    @Bean
    static PoolGates pgregentPoolGates() {
        return new PoolGates();
    }
}

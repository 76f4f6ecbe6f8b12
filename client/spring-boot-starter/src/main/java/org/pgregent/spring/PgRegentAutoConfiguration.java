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
 * Configures Spring Boot for {@code jdbc:pgregent:} URLs. This class depends on no class of Spring Boot itself, so the
 * same jar works with Spring Boot 3 and 4.
 */
@Configuration(proxyBeanMethods = false)
public final class PgRegentAutoConfiguration {

    /** Called by Spring. */
    public PgRegentAutoConfiguration() {}

    /** Sets driver-class-name for each pgregent URL, because Spring Boot cannot derive the driver from such a URL. */
    @Bean
    static BeanFactoryPostProcessor pgregentDriverName(ConfigurableEnvironment environment) {
        Map<String, Object> names = new HashMap<>();
        // Always check the standard prefixes. The search below would miss a URL that is set by an environment variable,
        // such as SPRING_DATASOURCE_URL.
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

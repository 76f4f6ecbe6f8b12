package org.pgregent.spring;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.pgregent.jdbc.Driver;
import org.springframework.beans.factory.config.BeanFactoryPostProcessor;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.env.ConfigurableEnvironment;
import org.springframework.core.env.MapPropertySource;

/** Makes a {@code jdbc:pgregent:} URL work. It uses no class of Spring Boot itself, so one jar serves its versions 3 and 4. */
@Configuration(proxyBeanMethods = false)
public final class PgRegentAutoConfiguration {

    /** Called by Spring. */
    public PgRegentAutoConfiguration() {}

    /** Spring Boot derives the driver only from the URLs that it knows. */
    @Bean
    static BeanFactoryPostProcessor pgregentDriverName(ConfigurableEnvironment environment) {
        Map<String, Object> names = new HashMap<>();
        for (String prefix : List.of("spring.datasource", "spring.flyway", "spring.liquibase")) {
            if (PoolGates.isOurs(environment.getProperty(prefix + ".url"))) {
                names.put(prefix + ".driver-class-name", Driver.class.getName());
            }
        }
        return beans -> environment.getPropertySources().addLast(new MapPropertySource("pgregent", names));
    }

    @Bean
    static BeanPostProcessor pgregentPoolGates() {
        return new PoolGates();
    }
}

package org.pgregent.example.spring;

import javax.sql.DataSource;
import org.pgregent.PgRegent;
import org.pgregent.PgRegentException;
import org.springframework.beans.factory.config.BeanFactoryPostProcessor;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.AbstractDependsOnBeanFactoryPostProcessor;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.context.annotation.Bean;
import org.springframework.core.env.Environment;

/** An application that manages one PostgreSQL server of a cluster and writes to whichever server is the primary. */
@SpringBootApplication
public class App {

    public static void main(String[] arguments) {
        SpringApplication.run(App.class, arguments);
    }

    /** Starts the agent with the properties below {@code pgregent}. Spring closes it after the connection pool. */
    @Bean
    PgRegent agent(Environment environment) throws PgRegentException, InterruptedException {
        return PgRegent.from(Binder.get(environment)
                        .bind("pgregent", Bindable.mapOf(String.class, Object.class))
                        .get())
                // The agent has logged the reason. Exit, so that the service manager restarts the application.
                .onFailure(failure -> System.exit(1))
                .start();
    }

    /** The pool waits for a primary, which may be this instance's server, so the agent must start first. */
    @Bean
    static BeanFactoryPostProcessor poolDependsOnAgent() {
        return new AbstractDependsOnBeanFactoryPostProcessor(DataSource.class, PgRegent.class) {};
    }
}

package org.pgregent.example.embedding;

import java.nio.file.Path;
import org.pgregent.PgRegent;

/** A minimal application that embeds the pgregent agent to manage the local PostgreSQL server. */
public final class App {

    private App() {}

    public static void main(String[] arguments) throws Exception {
        PgRegent agent = PgRegent.from(Path.of(arguments[0]))
                .onRole(role -> System.out.println("now " + role))
                .start();
        Runtime.getRuntime().addShutdownHook(new Thread(agent::close));
        agent.await();
    }
}

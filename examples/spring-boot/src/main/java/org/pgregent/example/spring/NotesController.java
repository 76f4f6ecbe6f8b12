package org.pgregent.example.spring;

import org.pgregent.PgRegent;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;

/** The HTTP endpoints. They need no retry logic for a switchover. */
@RestController
class NotesController {

    private final JdbcClient jdbc;
    private final PgRegent agent;

    NotesController(JdbcClient jdbc, PgRegent agent) {
        this.jdbc = jdbc;
        this.agent = agent;
    }

    /** Stores a note and returns the port of the server that stored it. */
    @PostMapping("/notes")
    String add(@RequestParam String text) {
        return jdbc.sql("INSERT INTO notes (text) VALUES (?) RETURNING inet_server_port()")
                        .param(text)
                        .query(Integer.class)
                        .single()
                + "\n";
    }

    @GetMapping("/notes/count")
    String count() {
        return jdbc.sql("SELECT count(*) FROM notes").query(Long.class).single() + "\n";
    }

    /** Returns the name of the new primary. A real application must restrict this endpoint to operators. */
    @PostMapping("/switchover")
    String switchover() throws InterruptedException {
        return agent.cluster().switchover().name() + "\n";
    }
}

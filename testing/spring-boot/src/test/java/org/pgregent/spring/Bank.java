package org.pgregent.spring;

import jakarta.persistence.EntityManager;
import jakarta.persistence.PersistenceContext;
import java.util.List;
import java.util.UUID;
import org.jooq.DSLContext;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.TransactionTemplate;

/** An application that knows nothing of pgregent but its URL. */
@SpringBootApplication(proxyBeanMethods = false)
class Bank {

    /** The rows that one transfer writes, in addition to the audit row. */
    static final int ROWS = 5;

    @PersistenceContext
    EntityManager jpa;

    @Autowired
    DSLContext jooq;

    @Autowired
    JdbcTemplate jdbc;

    @Autowired
    PlatformTransactionManager transactions;

    void transfer(long attempt) {
        TransactionTemplate audit = new TransactionTemplate(transactions);
        audit.setPropagationBehavior(TransactionDefinition.PROPAGATION_REQUIRES_NEW);
        new TransactionTemplate(transactions).executeWithoutResult(outer -> {
            jpa.persist(new Entry(attempt, "transfer"));
            jpa.flush();
            jooq.fetch("SELECT set_config(?, ?, ?)", "app.user", "ann", false);
            jooq.execute("INSERT INTO entry VALUES (?, ?, 'transfer')", UUID.randomUUID(), attempt);
            jdbc.batchUpdate(
                    "INSERT INTO entry VALUES (?, ?, 'transfer')",
                    List.of(new Object[] {UUID.randomUUID(), attempt}, new Object[] {UUID.randomUUID(), attempt}));
            audit.executeWithoutResult(inner -> jpa.persist(new Entry(attempt, "audit")));
            jpa.persist(new Entry(attempt, "transfer"));
        });
    }
}

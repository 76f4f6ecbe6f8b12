package org.pgregent.spring;

import jakarta.persistence.Entity;
import jakarta.persistence.Id;
import java.util.UUID;

@Entity
class Entry {

    @Id
    UUID id = UUID.randomUUID();

    long attempt;
    String part;

    Entry() {}

    Entry(long attempt, String part) {
        this.attempt = attempt;
        this.part = part;
    }
}

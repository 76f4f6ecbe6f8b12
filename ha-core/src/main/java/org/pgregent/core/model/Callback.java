package org.pgregent.core.model;

import java.util.Locale;

public record Callback(Event event, Role role) {

    public enum Event {
        ON_START,
        ON_STOP,
        ON_RESTART,
        ON_RELOAD,
        ON_ROLE_CHANGE;

        public String key() {
            return name().toLowerCase(Locale.ROOT);
        }
    }
}

package org.pgregent.launcher.demo;

import java.util.Map;
import java.util.Optional;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.process.Programs;

final class PostgresPrograms {

    private PostgresPrograms() {}

    static boolean areInstalled() {
        try {
            new Programs(Optional.empty(), Map.of()).find("initdb");
            return true;
        } catch (PostgresException missing) {
            return false;
        }
    }
}

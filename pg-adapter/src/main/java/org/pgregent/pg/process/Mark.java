package org.pgregent.pg.process;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.pgregent.core.port.PostgresException;

/** An empty file in the state folder that tells the next agent, too, that something is the case. */
public final class Mark {

    private final Path file;

    public Mark(Path file) {
        this.file = file;
    }

    /** Also if that cannot be told. */
    public boolean isSet() {
        return !Files.notExists(file);
    }

    public void set(boolean wanted) throws PostgresException {
        try {
            if (wanted) {
                AtomicFiles.write(file, "", AtomicFiles.PRIVATE_FILE);
            } else if (Files.deleteIfExists(file)) {
                AtomicFiles.sync(file.getParent());
            }
        } catch (IOException e) {
            throw new PostgresException(
                    "cannot " + (wanted ? "write " : "delete ") + file + ": " + DataFolder.reason(e), e);
        }
    }
}

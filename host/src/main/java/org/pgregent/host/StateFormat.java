package org.pgregent.host;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/**
 * One format version for the small files in the state directory, which have no version field themselves. The format of
 * an existing file never changes. A newer pgregent stores additional state in new files, and raises this version if an
 * older pgregent must not ignore those files.
 */
public final class StateFormat {
    /** A state directory without the file has this version. */
    private static final String FIRST = "1";

    private StateFormat() {}

    /**
     * Returns an error message if the state directory has a format that this version of pgregent does not know. The
     * caller must then neither start nor delete anything on the node.
     */
    public static Optional<String> obstacle(Path stateDir) throws IOException {
        Path file = StateEntry.FORMAT.in(stateDir);
        if (!Files.exists(file) || Files.readString(file).strip().equals(FIRST)) {
            return Optional.empty();
        }
        return Optional.of(file + " names a later format than " + FIRST + ", the only one that this version knows");
    }
}

package org.pgregent.host;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/**
 * The version of a node's small files, which have no room for a version of their own. Their formats never change. A
 * later agent stores what it adds in new files, and raises this version if an earlier agent must not ignore them.
 */
public final class StateFormat {
    /** A state directory without the file has this version. */
    private static final String FIRST = "1";

    private StateFormat() {}

    /** Says why this version of pgregent must start and delete nothing on the node, if that is so. */
    public static Optional<String> obstacle(Path stateDir) throws IOException {
        Path file = StateEntry.FORMAT.in(stateDir);
        if (!Files.exists(file) || Files.readString(file).strip().equals(FIRST)) {
            return Optional.empty();
        }
        return Optional.of(file + " names a later format than " + FIRST + ", the only one that this version knows");
    }
}

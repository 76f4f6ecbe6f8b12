package org.pgregent.pg.process;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.pgregent.core.model.Generation;
import org.pgregent.host.AtomicFiles;

/** The file in which a data directory records its {@link Generation}. Base backups and pg_rewind copy it. */
public final class GenerationFile {
    public static final String NAME = "pgregent.generation";

    private GenerationFile() {}

    public static Optional<Generation> read(Path dataDir) throws IOException {
        Path file = dataDir.resolve(NAME);
        return file.toFile().isFile() ? Generation.parse(Files.readString(file)) : Optional.empty();
    }

    public static void write(Path dataDir, Generation generation) throws IOException {
        AtomicFiles.write(dataDir.resolve(NAME), generation + "\n", AtomicFiles.modeIn(dataDir));
    }
}

package org.pgregent.pg.process;

import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;

public final class Programs {

    private static final Pattern VERSION = Pattern.compile("\\(PostgreSQL\\) (\\d+)");
    private static final Duration VERSION_TIMEOUT = Duration.ofSeconds(30);

    private final Supplier<Optional<Path>> binDir;
    private final Map<String, String> names;

    public Programs(Optional<Path> binDir, Map<String, String> names) {
        this(() -> binDir, names);
    }

    /** The directory can change. Executable names cannot, because the agent finds a running server by its name. */
    public Programs(Supplier<Optional<Path>> binDir, Map<String, String> names) {
        this.binDir = binDir;
        this.names = Map.copyOf(names);
    }

    public Path find(String program) throws PostgresException {
        String file = nameOf(program);
        Optional<Path> directory = binDir.get();
        List<Path> searchPath = directory.map(List::of).orElseGet(this::defaultSearchPath);
        for (Path candidate : searchPath) {
            if (isProgram(candidate.resolve(file))) {
                return candidate.resolve(file);
            }
        }
        throw new PostgresException(directory
                .map(dir -> "there is no program " + file + " in postgresql.bin_dir (" + dir
                        + "): correct the setting, or install it")
                .orElse("no program " + file + " in PATH, /usr/lib/postgresql/*/bin or /usr/pgsql-*/bin: set"
                        + " postgresql.bin_dir to the directory that contains the PostgreSQL executables"));
    }

    private String nameOf(String program) {
        return names.getOrDefault(program, program);
    }

    private static boolean isProgram(Path file) {
        return Files.isExecutable(file) && !Files.isDirectory(file);
    }

    public Optional<String> versionMismatch(Path dataDir) throws PostgresException, InterruptedException {
        if (!Files.exists(dataDir.resolve("PG_VERSION"))) {
            return Optional.empty();
        }
        int ofData = PgVersions.ofDataDirectory(dataDir);
        int own = version();
        return own == ofData
                ? Optional.empty()
                : Optional.of("the data directory belongs to PostgreSQL " + ofData + ", but " + find("postgres")
                        + " is version " + own);
    }

    /**
     * Returns the programs of this major version. Their path comes from the local configuration; a request gives only
     * the number.
     */
    public Programs ofVersion(int version, Optional<String> template) throws PostgresException, InterruptedException {
        if (version == version()) {
            return this;
        }
        Path directory = VersionedBinDir.of(find("postgres").getParent(), template, version);
        Programs other = new Programs(Optional.of(directory), names);
        if (!isProgram(directory.resolve(nameOf("postgres"))) || other.version() != version) {
            throw new PostgresException(("PostgreSQL %s is not in %s: install it (in a container,"
                            + " the image needs both versions), or set postgresql.bin_dir_template")
                    .formatted(version, directory));
        }
        return other;
    }

    /** Returns the server's major version. */
    public int version() throws PostgresException, InterruptedException {
        Path server = find("postgres");
        List<String> output = Commands.run(
                        List.of(server.toString(), "--version"), Commands.C_LOCALE, Deadline.in(VERSION_TIMEOUT))
                .orThrow()
                .lines();
        Matcher version = VERSION.matcher(String.join(" ", output));
        if (!version.find()) {
            throw new PostgresException(server + " --version printed no version number: " + String.join(" ", output));
        }
        return Integer.parseInt(version.group(1));
    }

    /** Returns the name of the server's processes in /proc, which Linux truncates to 15 characters. */
    public String serverName() {
        String name = names.getOrDefault("postgres", "postgres");
        return name.length() > 15 ? name.substring(0, 15) : name;
    }

    private List<Path> defaultSearchPath() {
        List<Path> searchPath = new ArrayList<>();
        for (String entry :
                Optional.ofNullable(System.getenv("PATH")).orElse("").split(":")) {
            if (!entry.isEmpty()) {
                searchPath.add(Path.of(entry));
            }
        }
        searchPath.addAll(installed(Path.of("/usr")));
        return serversFirst(searchPath, nameOf("postgres"));
    }

    /** Puts the postgres executable's directory (symlinks resolved) first, so that all programs have its version. */
    static List<Path> serversFirst(List<Path> searchPath, String server) {
        List<Path> ordered = new ArrayList<>(searchPath);
        for (Path candidate : searchPath) {
            if (isProgram(candidate.resolve(server))) {
                ordered.add(0, realDirectory(candidate.resolve(server)));
                break;
            }
        }
        return ordered;
    }

    private static Path realDirectory(Path program) {
        try {
            return program.toRealPath().getParent();
        } catch (IOException unreadable) {
            return program.getParent();
        }
    }

    /** Returns the bin directories of the installed Debian and PGDG packages, newest major version first. */
    static List<Path> installed(Path usr) {
        List<Path> versions = new ArrayList<>(list(usr.resolve("lib/postgresql"), "[0-9]*"));
        versions.addAll(list(usr, "pgsql-[0-9]*"));
        versions.sort(Comparator.comparingInt(Programs::versionOf).reversed());
        return versions.stream().map(version -> version.resolve("bin")).toList();
    }

    private static List<Path> list(Path directory, String pattern) {
        List<Path> entries = new ArrayList<>();
        if (Files.isDirectory(directory)) {
            try (DirectoryStream<Path> found = Files.newDirectoryStream(directory, pattern)) {
                found.forEach(entries::add);
            } catch (IOException unreadable) {
                // Ignore an unreadable directory: this user could not run the programs in it either.
                return List.of();
            }
        }
        return entries;
    }

    private static int versionOf(Path directory) {
        String digits = directory.getFileName().toString().replaceAll("^\\D*|\\D.*", "");
        return digits.length() > 6 ? 0 : Integer.parseInt(digits);
    }
}

package org.pgregent.launcher;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileVisitOption;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.pgregent.config.LauncherConfig;
import org.pgregent.config.RegentSection;
import org.pgregent.config.plugin.ProviderCatalog;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.config.schema.Document;
import org.pgregent.config.schema.Section;
import org.pgregent.config.source.ConfigSource;
import org.pgregent.config.source.EnvironmentVariables;
import org.pgregent.core.cluster.Json;
import org.pgregent.host.AsUser;
import org.pgregent.host.Jvm;
import org.pgregent.host.Ownership;
import org.pgregent.host.StateEntry;

/**
 * Lets an agent started as root continue as the owner of the data directory. That user may be unable to read the
 * configuration (it contains passwords) or the jar (it may be in root's home), so both are copied to the user's private
 * state directory. The user, not root, writes the copies, which prevents symlink attacks on root.
 */
final class PrivilegeDrop {

    private final RegentSection own;
    private final Path dataDir;
    private final List<Path> dcsDirectories;
    private final Document document;
    private final Optional<Path> source;
    private final Map<String, String> variables = new TreeMap<>();

    /** The agent's user defaults to the owner of {@code dataDir}. {@code source} is the configuration's path. */
    PrivilegeDrop(
            RegentSection own,
            Path dataDir,
            LauncherConfig.DcsSection dcs,
            Document document,
            Optional<Path> source,
            Map<String, String> environment) {
        this.own = own;
        this.dataDir = dataDir;
        this.dcsDirectories = directoriesOf(dcs);
        this.document = document;
        this.source = source.filter(Files::exists);
        environment.forEach((name, value) -> {
            if (name.startsWith(EnvironmentVariables.PREFIX)) {
                variables.put(name, value);
            }
        });
    }

    /** Creates the agent's directories, copies its files, and returns the command to run it as the non-root user. */
    List<String> prepare() throws ConfigException, IOException, InterruptedException {
        AsUser user = user();
        createDirectories(user);
        Path stagingDir = StateEntry.PROGRAM.in(own.stateDir());
        Path file = stagingDir.resolve("config.yml");
        user.write(file, Json.spaced(document.values()).getBytes(StandardCharsets.UTF_8));
        Path variablesFile = stagingDir.resolve("variables.json");
        user.write(variablesFile, Json.spaced(variables).getBytes(StandardCharsets.UTF_8));
        List<String> classPath = new ArrayList<>();
        for (String classPathEntry : Jvm.ownClassPath().split(":")) {
            classPath.add(readable(user, Path.of(classPathEntry).toAbsolutePath(), stagingDir)
                    .toString());
        }
        if (!user.can("-x", Jvm.java())) {
            throw new ConfigException("the user " + user.name() + " may not run " + Jvm.java()
                    + ": install Java outside root's home directory, or set regent.user");
        }
        List<String> arguments = new ArrayList<>(List.of(file.toString()));
        // Pass the plug-in directory explicitly: it is next to the original jar, and the agent may run from a copy.
        Optional<Path> plugins = ProviderCatalog.pluginDirectory(document.values());
        if (plugins.isPresent()) {
            Path copy = readablePlugins(user, plugins.get(), stagingDir.resolve("plugin-copies"));
            arguments.addAll(List.of("--plugins", copy.toString()));
        }
        source.ifPresent(original -> arguments.addAll(List.of(
                "--reread", original.toAbsolutePath().toString(), "--reread-variables", variablesFile.toString())));
        List<String> command = Jvm.command(String.join(":", classPath), arguments.toArray(String[]::new));
        // Pass root's working directory as the base for relative paths; the agent's user may be unable to enter it.
        command.add(1, "-D" + Section.STARTED_IN + "=" + Path.of("").toAbsolutePath());
        return user.prefix(command);
    }

    /**
     * Reads the configuration. As root, it first rejects one that another account can modify or replace. Root creates
     * and chowns directories and copies files as the configuration says, so that account could gain root privileges.
     */
    static Document readConfiguration(Optional<Path> source, Map<String, String> environment)
            throws ConfigException, IOException {
        if (!AsUser.isRunningAsRoot() || source.isEmpty()) {
            return ConfigSource.read(source, environment);
        }
        if (!Files.exists(source.get())) {
            // Do not try to read the missing file: another account could create it now, and bypass the checks below.
            return ConfigSource.readWithout(source.get(), environment);
        }
        requireWritableOnlyByRoot(source.get());
        for (Path file : ConfigSource.files(source.get())) {
            requireWritableOnlyByRoot(file);
        }
        return ConfigSource.read(source, environment);
    }

    private static void requireWritableOnlyByRoot(Path path) throws ConfigException, IOException {
        Optional<String> problem = Ownership.ofThisProcess().findProblem(path);
        if (problem.isPresent()) {
            throw new ConfigException(problem.get()
                    + ". Alternatively, start the agent as the owner of the data directory instead of root");
        }
    }

    /** Reads the PATRONI_* environment variables that {@link #prepare} saved. */
    static Map<String, String> variables(Path variablesFile) throws ConfigException {
        try {
            Map<String, String> variables = new TreeMap<>();
            Json.object(Files.readString(variablesFile))
                    .orElse(Map.of())
                    .forEach((name, value) -> variables.put(name, String.valueOf(value)));
            return variables;
        } catch (IOException e) {
            throw new ConfigException(
                    variablesFile + " cannot be read (" + e.getClass().getSimpleName() + "): start the agent again");
        }
    }

    private static Path readablePlugins(AsUser user, Path directory, Path copies)
            throws IOException, InterruptedException {
        List<Path> files;
        try (Stream<Path> all = Files.walk(directory, 2, FileVisitOption.FOLLOW_LINKS)) {
            files = all.filter(Files::isRegularFile).toList();
        }
        boolean readable = user.can("-r", directory);
        for (Path file : files) {
            readable &= user.can("-r", file);
        }
        if (readable) {
            return directory;
        }
        // Remove the copies from an earlier start, because some of those plug-ins may have been deleted since.
        user.shell("rm -rf \"$1\" && mkdir -p -m 700 \"$1\"", new byte[0], copies.toString());
        for (Path file : files) {
            user.write(copies.resolve(directory.relativize(file).toString()), Files.readAllBytes(file));
        }
        return copies;
    }

    private AsUser user() throws ConfigException, IOException, InterruptedException {
        String name = own.user().isPresent() ? own.user().get() : defaultUser();
        return AsUser.named(name)
                .orElseThrow(() -> new ConfigException("regent.user '" + name
                        + "' is not a user of this machine other than root, and PostgreSQL"
                        + " refuses to run as root: create the user or specify another one"));
    }

    private String defaultUser() throws IOException, ConfigException {
        if (Files.exists(dataDir)) {
            Optional<Path> link = Ownership.findForeignLink(dataDir);
            if (link.isPresent()) {
                throw new ConfigException("the owner of the link " + link.get() + " does not own " + dataDir
                        + ", and could redirect the link to choose the agent's account: set regent.user");
            }
            String owner = Files.getOwner(dataDir).getName();
            if (!owner.equals("root")) {
                return owner;
            }
        }
        return "postgres";
    }

    private static List<Path> directoriesOf(LauncherConfig.DcsSection dcs) {
        List<Path> directories = new ArrayList<>();
        if (dcs.settings().get("embedded") instanceof Map<?, ?> embedded) {
            for (String key : List.of("data_dir", "log_dir")) {
                Optional.ofNullable(embedded.get(key))
                        .map(value -> Path.of(value.toString()))
                        .filter(Path::isAbsolute)
                        .ifPresent(directories::add);
            }
        }
        return directories;
    }

    /** Creates missing directories as the user or, if only root may write to the parent, as root followed by chown. */
    private void createDirectories(AsUser user) throws ConfigException, IOException, InterruptedException {
        List<Path> directories = new ArrayList<>(List.of(own.stateDir(), dataDir));
        directories.addAll(dcsDirectories);
        for (Path directory : directories) {
            boolean exists = Files.exists(directory, LinkOption.NOFOLLOW_LINKS);
            if (!exists && directory.equals(dataDir) && user.can("-w", directory.getParent())) {
                // Skip the missing data directory: the agent can create it later, during bootstrap or cloning.
                continue;
            }
            if (!exists
                    && user.shell("mkdir -p -m 700 \"$1\"", new byte[0], directory.toString())
                                    .code()
                            != 0) {
                makeAsRoot(directory, user);
            }
            if (!user.can("-w", directory)) {
                throw new ConfigException("the user " + user.name() + " may not write to " + directory
                        + ": chown the directory to that user, or set regent.user to its owner");
            }
        }
    }

    private static void makeAsRoot(Path directory, AsUser user) throws IOException, ConfigException {
        Deque<Path> missing = new ArrayDeque<>();
        for (Path each = directory;
                each != null && !Files.exists(each, LinkOption.NOFOLLOW_LINKS);
                each = each.getParent()) {
            missing.push(each);
        }
        Path last = missing.peekLast();
        if (last == null) {
            throw new ConfigException(directory + " was created meanwhile: start the agent again");
        }
        for (Path each : missing) {
            Optional<String> problem = Ownership.ofThisProcess().findProblemOnTheWayTo(each);
            if (problem.isPresent()) {
                throw new ConfigException(user.name() + " may not create " + directory
                        + ": create it manually and chown it to " + user.name() + ". Root does not, because "
                        + problem.get());
            }
            String permissions = each.equals(last) ? "rwx------" : "rwxr-xr-x";
            Files.createDirectory(
                    each, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString(permissions)));
        }
        Files.setOwner(
                last, last.getFileSystem().getUserPrincipalLookupService().lookupPrincipalByName(user.name()));
    }

    private static Path readable(AsUser user, Path classPathEntry, Path stagingDir)
            throws IOException, InterruptedException, ConfigException {
        if (user.can("-r", classPathEntry)) {
            return classPathEntry;
        }
        if (Files.isDirectory(classPathEntry)) {
            throw new ConfigException(
                    user.name() + " may not read " + classPathEntry + ": run the jar, not a directory of classes");
        }
        Path copy = stagingDir.resolve(classPathEntry.getFileName().toString());
        if (!Files.exists(copy) || Files.mismatch(copy, classPathEntry) >= 0) {
            user.write(copy, Files.readAllBytes(classPathEntry));
            // Ignore a failure: the CDS archive only speeds up startup.
            user.run(Jvm.archiveCommand(copy), new byte[0]);
        }
        return copy;
    }
}

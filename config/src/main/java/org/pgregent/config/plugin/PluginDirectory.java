package org.pgregent.config.plugin;

import java.io.IOException;
import java.net.MalformedURLException;
import java.net.URISyntaxException;
import java.net.URL;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.CodeSource;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.ServiceConfigurationError;
import java.util.ServiceLoader;
import java.util.jar.JarFile;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.dcs.spi.DcsProvider;
import org.pgregent.host.Ownership;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Loads the plug-in directory, in which each jar, and each subdirectory of jars, is one plug-in. */
public final class PluginDirectory {

    private static final String DEFAULT_NAME = "plugins";

    public record Plugin(DcsProvider provider, Path location) {}

    private static final String REMEDY =
            "install a complete jar built for this pgregent version, or remove the plug-in";
    private static final Logger LOG = LoggerFactory.getLogger(PluginDirectory.class);

    private final Path directory;
    private final List<Plugin> found = new ArrayList<>();
    private final List<String> problems = new ArrayList<>();

    private PluginDirectory(Path directory) {
        this.directory = directory;
    }

    /**
     * Returns the {@code plugins} directory next to the agent's jar, or empty if it is missing or the agent does not
     * run from a jar.
     */
    public static Optional<Path> defaultLocation() {
        CodeSource source = PluginDirectory.class.getProtectionDomain().getCodeSource();
        return source == null || source.getLocation() == null ? Optional.empty() : nextTo(source.getLocation());
    }

    static Optional<Path> nextTo(URL location) {
        // A jar that is nested in another one, as in a Spring Boot application, has no directory.
        if (!location.getProtocol().equals("file")) {
            return Optional.empty();
        }
        try {
            Path jar = Path.of(location.toURI());
            return Files.isRegularFile(jar)
                    ? Optional.of(jar.resolveSibling(DEFAULT_NAME)).filter(Files::exists)
                    : Optional.empty();
        } catch (URISyntaxException | IllegalArgumentException notAFile) {
            return Optional.empty();
        }
    }

    /** Loads all plug-ins or none. The exception lists every problem found. */
    public static List<Plugin> load(Path directory) throws ConfigException {
        PluginDirectory plugins = new PluginDirectory(directory);
        try {
            plugins.loadAll(Ownership.ofThisProcess());
        } catch (IOException e) {
            plugins.problems.add(
                    directory + " cannot be read (" + e + "): correct its permissions, or specify another directory");
        }
        if (!plugins.problems.isEmpty()) {
            plugins.problems.add("Valid plug-ins in " + directory + ": "
                    + (plugins.found.isEmpty() ? "none" : String.join(", ", plugins.listed())));
            throw new ConfigException(plugins.problems);
        }
        return plugins.found;
    }

    private List<String> listed() {
        return found.stream()
                .map(each -> each.provider().name() + " (" + each.location() + ")")
                .toList();
    }

    private void loadAll(Ownership ownership) throws IOException {
        if (isSafe(ownership, directory)) {
            for (Path location : sorted(directory)) {
                if (Files.isDirectory(location) || isJar(location)) {
                    loadOne(ownership, location);
                }
            }
        }
    }

    private void loadOne(Ownership ownership, Path location) throws IOException {
        List<Path> jars = Files.isDirectory(location)
                ? sorted(location).stream().filter(PluginDirectory::isJar).toList()
                : List.of(location);
        if (jars.isEmpty()) {
            problems.add(location
                    + " contains no jar: put the plug-in's jar and its libraries there, or remove the directory");
        }
        int before = problems.size();
        if (isSafe(ownership, location)) {
            for (Path jar : jars) {
                if (isSafe(ownership, jar)) {
                    checkJar(jar);
                }
            }
        }
        if (!jars.isEmpty() && problems.size() == before) {
            open(location, jars);
        }
    }

    private boolean isSafe(Ownership ownership, Path file) throws IOException {
        Optional<String> problem = ownership.findProblem(file);
        problem.ifPresent(problems::add);
        return problem.isEmpty();
    }

    private void checkJar(Path jar) {
        try (JarFile opened = new JarFile(jar.toFile())) {
            LOG.debug("Plug-in jar {} has {} entries", jar, opened.size());
        } catch (IOException e) {
            problems.add(jar + " is not a valid jar (" + e.getMessage() + "): copy it again, or remove it");
        }
    }

    /** Loads the plug-in's providers. On success, the class loader stays open until the process exits. */
    private void open(Path location, List<Path> jars) throws IOException {
        PluginLoader loader = new PluginLoader(String.valueOf(location.getFileName()), urls(jars));
        PluginContext context = new PluginContext(loader, location.toString());
        try {
            List<DcsProvider> providers = context.run(() -> ServiceLoader.load(DcsProvider.class, loader).stream()
                    .map(ServiceLoader.Provider::get)
                    .toList());
            for (DcsProvider provider : providers) {
                found.add(new Plugin(new PluginProvider(provider, context), location));
            }
            if (!providers.isEmpty()) {
                return;
            }
            problems.add(location + " contains no DCS provider (no META-INF/services/" + DcsProvider.class.getName()
                    + "): move a library into the subdirectory of the plug-in that uses it, and remove other jars");
        } catch (ServiceConfigurationError e) {
            problems.add(location + " cannot be loaded (" + e.getMessage()
                    + (e.getCause() == null ? "" : ": " + e.getCause()) + "): " + REMEDY);
        } catch (LinkageError e) {
            problems.add(context.linkageErrorMessage(e));
        } catch (RuntimeException e) {
            problems.add(location + " cannot be used because its provider failed to initialize (" + e + "): " + REMEDY);
        }
        loader.close();
    }

    private static URL[] urls(List<Path> jars) throws MalformedURLException {
        URL[] urls = new URL[jars.size()];
        for (int i = 0; i < urls.length; i++) {
            urls[i] = jars.get(i).toUri().toURL();
        }
        return urls;
    }

    private static boolean isJar(Path file) {
        return file.toString().endsWith(".jar") && Files.isRegularFile(file);
    }

    private static List<Path> sorted(Path directory) throws IOException {
        List<Path> files = new ArrayList<>();
        try (DirectoryStream<Path> stream = Files.newDirectoryStream(directory)) {
            stream.forEach(files::add);
        } catch (DirectoryIteratorException e) {
            throw e.getCause();
        }
        Collections.sort(files);
        return files;
    }
}

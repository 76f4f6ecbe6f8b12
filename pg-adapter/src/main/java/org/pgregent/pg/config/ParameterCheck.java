package org.pgregent.pg.config;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.pgregent.core.model.Conversions;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.pg.process.Commands;
import org.pgregent.pg.process.DataDirectory;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.process.Programs;

/** Checks proposed parameters against this node's PostgreSQL and machine. It loads no library, and changes nothing. */
public final class ParameterCheck {

    private static final Duration TIMEOUT = Duration.ofSeconds(10);
    private static final Set<String> LIBRARY_LISTS =
            Set.of("shared_preload_libraries", "session_preload_libraries", "archive_library");

    /**
     * The parameters that are not passed to PostgreSQL for checking. Most of them name files, which PostgreSQL would
     * open and could quote in its error messages.
     */
    private static final Pattern UNCHECKED =
            Pattern.compile("include(_dir|_if_exists)?|data_directory|config_file|wal_keep_segments");

    private final PgConfigFiles files;
    private final Programs programs;

    public ParameterCheck(PgConfigFiles files, Programs programs) {
        this.files = files;
        this.programs = programs;
    }

    /** Returns a sentence for each parameter that would be ignored, or would keep PostgreSQL from starting. Blocks. */
    public List<String> errors(Map<String, String> proposed, long memoryBytes)
            throws PostgresException, InterruptedException {
        Deadline deadline = Deadline.in(TIMEOUT);
        PgConfig config = files.config();
        SortedMap<String, String> parameters = new TreeMap<>(proposed);
        List<String> errors = new ArrayList<>();
        int major = PgVersions.ofDataDirectory(config.dataDir());
        Gucs.controlled(parameters, config, major, errors::add);
        Gucs.walKeep(parameters, major, errors::add);
        ConfigPlan.removeMalformed(parameters, errors::add);
        parameters.keySet().removeIf(UNCHECKED.asMatchPredicate());
        try {
            errors.addAll(missingLibraries(parameters, deadline));
            errors.addAll(rejected(parameters, deadline));
        } catch (IOException e) {
            throw new PostgresException("cannot check the parameters: " + DataDirectory.reason(e), e);
        }
        String sharedBuffers = parameters.get("shared_buffers");
        if (sharedBuffers != null && exceedsMemory(sharedBuffers, memoryBytes)) {
            errors.add(
                    "shared_buffers = %s is more than the %s MB of memory".formatted(sharedBuffers, memoryBytes >> 20));
        }
        return errors;
    }

    private static boolean exceedsMemory(String sharedBuffers, long memoryBytes) {
        Optional<Long> pages = Conversions.integer(sharedBuffers, "8kB");
        return pages.isPresent() && pages.get() > memoryBytes / 8192;
    }

    private List<String> rejected(SortedMap<String, String> proposed, Deadline deadline)
            throws IOException, PostgresException, InterruptedException {
        SortedMap<String, String> left = new TreeMap<>(proposed);
        List<String> errors = new ArrayList<>();
        Path draft = Files.createTempFile(files.config().directories().stateDir(), "proposed", ".conf");
        try {
            // PostgreSQL checks the values only if all names are valid, so repeat without the rejected parameters.
            for (int before = -1; before != left.size() && !left.isEmpty(); ) {
                before = left.size();
                ConfigPlan plan = new ConfigPlan(
                        left, new TreeMap<>(), Map.of(), Optional.empty(), List.of(), List.of(), List.of());
                Files.writeString(draft, ConfFile.render(plan, Optional.empty(), PgConfigFiles.RunAs.PRIMARY));
                for (ConfigCheck.ParameterError error :
                        new ConfigCheck(programs, files.config().dataDir()).findErrors(draft, deadline)) {
                    if (left.remove(error.name()) != null) {
                        errors.add(error.reason());
                    }
                }
            }
        } finally {
            Files.delete(draft);
        }
        return errors;
    }

    private List<String> missingLibraries(Map<String, String> parameters, Deadline deadline)
            throws PostgresException, InterruptedException {
        List<String> errors = new ArrayList<>();
        for (String parameter :
                LIBRARY_LISTS.stream().filter(parameters::containsKey).toList()) {
            String libdir = String.join(
                    "",
                    Commands.runChildless(List.of(programs.find("pg_config").toString(), "--pkglibdir"), deadline)
                            .orThrow()
                            .lines());
            String path = parameters.getOrDefault(
                    "dynamic_library_path", files.value("dynamic_library_path").orElse("$libdir"));
            for (String entry : parameters.getOrDefault(parameter, "").split(",", -1)) {
                String name = entry.strip().replace("\"", "");
                if (!name.isEmpty() && !isInstalled(name, path, libdir)) {
                    errors.add("the library \"%s\" of %s is not installed in %s".formatted(name, parameter, libdir));
                }
            }
        }
        return errors;
    }

    private boolean isInstalled(String name, String searchPath, String libdir) {
        return Stream.of(searchPath.split(":"))
                .map(directory -> name.contains("/") ? name : directory + "/" + name)
                .map(file -> file.replace("$libdir", libdir).replaceFirst("(\\.so)?$", ".so"))
                .anyMatch(file -> Files.isRegularFile(files.config().dataDir().resolve(file)));
    }

    /**
     * Checks the current configuration files with this instance's PostgreSQL programs, which may be of another major
     * version, and returns the errors. Blocks.
     */
    public List<String> errorsInFiles() throws PostgresException, InterruptedException {
        return new ConfigCheck(programs, files.config().dataDir())
                .findErrors(files.conf(), Deadline.in(TIMEOUT)).stream()
                        .map(error -> SecretMasking.isSecret(error.name()) ? error.name() : error.reason())
                        .toList();
    }
}

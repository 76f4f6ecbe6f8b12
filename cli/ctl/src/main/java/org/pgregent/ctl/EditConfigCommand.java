package org.pgregent.ctl;

import com.github.difflib.DiffUtils;
import com.github.difflib.UnifiedDiffUtils;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.model.CrossSite;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.DynamicPatch;
import org.pgregent.core.model.Settings;
import org.pgregent.ctl.client.Cluster;
import org.pgregent.ctl.client.Cluster.SharedConfig;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.console.AnsiColors;
import org.pgregent.ctl.console.Editor;
import org.pgregent.ctl.console.Yamls;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "edit-config",
        description = {
            "Change the cluster's dynamic configuration, in an editor or with options."
                    + " Shows a diff before applying it.",
            "",
            "Values are YAML; null removes a key. Nothing is written if a member finds"
                    + " a parameter invalid or lacks a library. Some PostgreSQL parameters need a restart;"
                    + " 'regentctl list' shows the members with a pending restart."
        },
        footer = {
            "",
            "  regentctl edit-config                                    open it in $EDITOR",
            "  regentctl edit-config -s ttl=30 -p max_connections=200",
            "  regentctl edit-config -p work_mem=null --force           reset to the default, without confirmation",
            "  regentctl edit-config --apply - --force < change.yml"
        })
final class EditConfigCommand extends CtlCommand {

    private static final List<String> PARAMETERS = List.of("postgresql", "parameters");

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> name = Optional.empty();

    @Option(
            names = {"-q", "--quiet"},
            description = "Do not show the diff.")
    private boolean quiet;

    @Option(
            names = {"-s", "--set"},
            paramLabel = "KEY=VALUE",
            description = "Set a value. Separate nested keys with dots, as in postgresql.use_pg_rewind=true.")
    private List<String> settings = new ArrayList<>();

    @Option(
            names = {"-p", "--pg"},
            paramLabel = "NAME=VALUE",
            description = "Set a PostgreSQL parameter.")
    private List<String> parameters = new ArrayList<>();

    @Option(
            names = "--apply",
            paramLabel = "FILE",
            description = "Merge this YAML file into the configuration; - means standard input.")
    private Optional<String> apply = Optional.empty();

    @Option(
            names = "--replace",
            paramLabel = "FILE",
            description = "Replace the configuration with this YAML file; - means standard input.")
    private Optional<String> replace = Optional.empty();

    @Option(names = "--force", description = "Do not ask for confirmation.")
    private boolean force;

    @Option(names = "--no-check", description = "Do not have the members check the parameters and libraries first.")
    private boolean noCheck;

    @Override
    int run() throws CtlException {
        Cluster cluster = cluster(name);
        String title = name.or(this::defaultScope).orElse("cluster");
        SharedConfig before = cluster.config()
                .orElseThrow(() -> new CtlException("The config key does not exist in the cluster " + title));
        boolean edited = apply.isEmpty() && replace.isEmpty() && settings.isEmpty() && parameters.isEmpty();
        Map<String, Object> after =
                edited ? Editor.edit(title, before.document(), environment()) : applyOptions(before.document());
        String old = Yamls.block(before.document());
        String next = Yamls.block(after);
        if (old.equals(next)) {
            terminal().println("Not changed");
            return 0;
        }
        if (!quiet) {
            showDiff(old.lines().toList(), next.lines().toList());
        }
        Settings.rejectionReason(new DynamicConfig(after)).ifPresent(why -> terminal()
                .printError("Warning: the agents keep their previous timers and postgresql section, because " + why));
        Optional<CrossSite> unsupported =
                CrossSite.introducedBy(new DynamicConfig(before.document()), new DynamicConfig(after));
        if (unsupported.isPresent()) {
            throw new CtlException(unsupported.get().problemAndRemedy() + "\nNothing was changed"
                    + (edited ? ". " + saved(next) : ""));
        }
        List<String> errors = noCheck ? List.of() : ChangeCheck.errors(this, cluster, before.document(), after);
        if (!errors.isEmpty()) {
            throw new CtlException(String.join("\n", errors) + "\nNothing was changed. "
                    + (edited ? saved(next) : "Correct that") + ", or write it anyway with --no-check");
        }
        boolean fromStdin = apply.or(() -> replace).filter("-"::equals).isPresent();
        if (fromStdin && !force) {
            terminal().println("Use --force option to apply changes");
            return 0;
        }
        if (force || terminal().confirm("Apply these changes?")) {
            if (!cluster.updateConfig(before, after)) {
                throw new CtlException("Config modification aborted due to concurrent changes");
            }
            terminal().println("Configuration changed");
        }
        return 0;
    }

    /**
     * Saves the rejected text to a temporary file, so that the user need not type all changes again. Returns advice on
     * how to retry.
     */
    private static String saved(String text) {
        try {
            Path file = Files.writeString(Files.createTempFile("regentctl-config-", ".yml"), text);
            return "Correct " + file + " and use it with --replace";
        } catch (IOException e) {
            return "The edited text could not be saved (" + e.getMessage() + "). Try again";
        }
    }

    private Optional<String> defaultScope() {
        try {
            return connector().config().scope();
        } catch (CtlException unknown) {
            return Optional.empty();
        }
    }

    private Map<String, Object> applyOptions(Map<String, Object> document) throws CtlException {
        Map<String, Object> after = replace.isPresent() ? Editor.read(replace.get(), terminal()) : document;
        if (apply.isPresent()) {
            after = DynamicPatch.applied(new DynamicConfig(after), Editor.read(apply.get(), terminal()))
                    .document();
        }
        for (String setting : settings) {
            after = set(after, path(key(setting)), Editor.value(setting));
        }
        for (String parameter : parameters) {
            List<String> path = new ArrayList<>(PARAMETERS);
            path.add(key(parameter));
            after = set(after, path, Editor.value(parameter));
        }
        return after;
    }

    private static String key(String setting) throws CtlException {
        int equals = setting.indexOf('=');
        if (equals < 1) {
            throw new CtlException("Invalid parameter setting " + setting);
        }
        return setting.substring(0, equals).strip();
    }

    /** Splits a key at its dots, except within the name of a PostgreSQL parameter, which may contain dots. */
    private static List<String> path(String key) {
        String prefix = String.join(".", PARAMETERS) + ".";
        if (key.startsWith(prefix)) {
            List<String> path = new ArrayList<>(PARAMETERS);
            path.add(key.substring(prefix.length()));
            return path;
        }
        return List.of(key.split("\\."));
    }

    /** Returns a copy with the value at the path set, or removed if null. Creates parent mappings as needed. */
    private static Map<String, Object> set(Map<String, Object> document, List<String> path, Object value) {
        Map<String, Object> copy = new LinkedHashMap<>(document);
        String key = path.get(0);
        if (path.size() > 1) {
            Map<String, Object> below =
                    copy.get(key) instanceof Map<?, ?> map ? ClusterState.withStringKeys(map) : Map.of();
            if (value != null || !below.isEmpty()) {
                copy.put(key, set(below, path.subList(1, path.size()), value));
            }
        } else if (value == null) {
            copy.remove(key);
        } else {
            copy.put(key, value);
        }
        return copy;
    }

    private void showDiff(List<String> before, List<String> after) {
        for (String line :
                UnifiedDiffUtils.generateUnifiedDiff("", "", before, DiffUtils.diff(before, after), CONTEXT)) {
            terminal().println(terminal().isInteractive() ? AnsiColors.diffLine(line) : line);
        }
    }

    private static final int CONTEXT = 3;
}

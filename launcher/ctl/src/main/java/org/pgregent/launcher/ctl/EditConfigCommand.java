package org.pgregent.launcher.ctl;

import com.github.difflib.DiffUtils;
import com.github.difflib.UnifiedDiffUtils;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.DynamicPatch;
import org.pgregent.core.model.Settings;
import org.pgregent.launcher.ctl.Cluster.SharedConfig;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Changes the configuration all members share. */
@Command(
        name = "edit-config",
        description = {
            "Change the configuration that all members share: in an editor, or by options. What changes is shown first.",
            "",
            "Values are YAML; null removes. Some parameters of PostgreSQL need a restart: list shows the members with a pending restart."
        },
        footer = {
            "",
            "  regentctl edit-config                                    in $EDITOR",
            "  regentctl edit-config -s ttl=30 -p max_connections=200",
            "  regentctl edit-config -p work_mem=null --force           back to the default, for scripts",
            "  regentctl edit-config --apply - --force < change.yml"
        })
final class EditConfigCommand extends CtlCommand {

    private static final List<String> PARAMETERS = List.of("postgresql", "parameters");

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> name = Optional.empty();

    @Option(
            names = {"-q", "--quiet"},
            description = "Do not show what changes.")
    private boolean quiet;

    @Option(
            names = {"-s", "--set"},
            paramLabel = "KEY=VALUE",
            description = "Set a value; dots lead into sections, such as postgresql.use_pg_rewind=true.")
    private List<String> settings = new ArrayList<>();

    @Option(
            names = {"-p", "--pg"},
            paramLabel = "NAME=VALUE",
            description = "Set a parameter of PostgreSQL.")
    private List<String> parameters = new ArrayList<>();

    @Option(
            names = "--apply",
            paramLabel = "FILE",
            description = "Merge this YAML into the configuration; - is the standard input.")
    private Optional<String> apply = Optional.empty();

    @Option(
            names = "--replace",
            paramLabel = "FILE",
            description = "Replace the configuration with this YAML; - is the standard input.")
    private Optional<String> replace = Optional.empty();

    @Option(names = "--force", description = "Ask nothing.")
    private boolean force;

    @Override
    int run() throws CtlException {
        Cluster cluster = cluster(name);
        String title = name.or(this::usual).orElse("cluster");
        SharedConfig before = cluster.config()
                .orElseThrow(() -> new CtlException("The config key does not exist in the cluster " + title));
        boolean edited = apply.isEmpty() && replace.isEmpty() && settings.isEmpty() && parameters.isEmpty();
        Map<String, Object> after =
                edited ? Editor.edit(title, before.document(), environment()) : changed(before.document());
        String old = Yamls.block(before.document());
        String next = Yamls.block(after);
        if (old.equals(next)) {
            terminal().say("Not changed");
            return 0;
        }
        if (!quiet) {
            show(old.lines().toList(), next.lines().toList());
        }
        warn(before.document(), after);
        boolean typed = apply.or(() -> replace).filter("-"::equals).isPresent();
        if (typed && !force) {
            terminal().say("Use --force option to apply changes");
            return 0;
        }
        if (force || terminal().confirm("Apply these changes?")) {
            if (!cluster.change(before, after)) {
                throw new CtlException("Config modification aborted due to concurrent changes");
            }
            terminal().say("Configuration changed");
        }
        return 0;
    }

    /** The agents may be Patroni's, which know these modes; it is for the person to judge. */
    private void warn(Map<String, Object> before, Map<String, Object> after) {
        List<String> added = Settings.newlyAsked(new DynamicConfig(before), new DynamicConfig(after));
        if (!added.isEmpty()) {
            terminal()
                    .complain(
                            "Warning: with " + String.join(", ", added)
                                    + " no agent of this version takes the lead, or it counts as off: it comes with a later one");
        }
    }

    private Optional<String> usual() {
        try {
            return links().config().scope();
        } catch (CtlException unknown) {
            return Optional.empty();
        }
    }

    private Map<String, Object> changed(Map<String, Object> document) throws CtlException {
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

    /** Names of PostgreSQL's parameters may have dots themselves. */
    private static List<String> path(String key) {
        String prefix = String.join(".", PARAMETERS) + ".";
        if (key.startsWith(prefix)) {
            List<String> path = new ArrayList<>(PARAMETERS);
            path.add(key.substring(prefix.length()));
            return path;
        }
        return List.of(key.split("\\."));
    }

    /** Replaces what is there as a whole; what is above it and no section becomes one. */
    private static Map<String, Object> set(Map<String, Object> document, List<String> path, Object value) {
        Map<String, Object> copy = new LinkedHashMap<>(document);
        String key = path.get(0);
        if (path.size() > 1) {
            Map<String, Object> below = copy.get(key) instanceof Map<?, ?> map ? ClusterState.strings(map) : Map.of();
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

    private void show(List<String> before, List<String> after) {
        for (String line :
                UnifiedDiffUtils.generateUnifiedDiff("", "", before, DiffUtils.diff(before, after), CONTEXT)) {
            terminal().say(terminal().isLive() ? Paint.difference(line) : line);
        }
    }

    private static final int CONTEXT = 3;
}

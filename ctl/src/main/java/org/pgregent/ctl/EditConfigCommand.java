package org.pgregent.ctl;

import com.github.difflib.DiffUtils;
import com.github.difflib.UnifiedDiffUtils;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.DynamicPatch;
import org.pgregent.core.model.Settings;
import org.pgregent.ctl.client.Cluster;
import org.pgregent.ctl.client.Cluster.SharedConfig;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.client.MemberApi;
import org.pgregent.ctl.console.AnsiColors;
import org.pgregent.ctl.console.Editor;
import org.pgregent.ctl.console.Yamls;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "edit-config",
        description = {
            "Change the cluster's dynamic configuration, in an editor or with options. Shows a diff before applying it.",
            "",
            "Values are YAML; null removes a key. Some PostgreSQL parameters need a restart; 'regentctl list' shows the members with a pending restart."
        },
        footer = {
            "",
            "  regentctl edit-config                                    open it in $EDITOR",
            "  regentctl edit-config -s ttl=30 -p max_connections=200",
            "  regentctl edit-config -p work_mem=null --force           reset to the default, without confirmation",
            "  regentctl edit-config --apply - --force < change.yml"
        })
final class EditConfigCommand extends CtlCommand {

    private static final Logger LOG = LoggerFactory.getLogger(EditConfigCommand.class);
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
        warnOfUnknownParameters(cluster, before.document(), after);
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

    /** The agents ignore a misspelled parameter. A name with a dot belongs to an extension that may not be loaded yet. */
    private void warnOfUnknownParameters(Cluster cluster, Map<String, Object> before, Map<String, Object> after) {
        List<String> added = parameterNames(after).stream()
                .filter(name -> !name.contains(".") && !parameterNames(before).contains(name))
                .toList();
        try {
            Optional<String> leader = added.isEmpty()
                    ? Optional.empty()
                    : cluster.state().leader().flatMap(Member::api);
            if (leader.isPresent()
                    && connector()
                                    .api()
                                    .regent(leader.get(), "parameters", "names", MemberApi.SHORT_TIMEOUT)
                                    .get("names")
                            instanceof List<?> known
                    && !known.isEmpty()) {
                added.stream()
                        .filter(name -> !known.contains(name.toLowerCase(Locale.ROOT)))
                        .forEach(name -> terminal()
                                .printError("Warning: PostgreSQL has no parameter " + name
                                        + ", so the agents ignore it. Check the spelling; -p " + name
                                        + "=null removes it."));
            }
        } catch (CtlException e) {
            LOG.debug("The parameter names were not checked: {}", e.getMessage());
        }
    }

    private static Set<String> parameterNames(Map<String, Object> config) {
        return new DynamicConfig(config).section("postgresql").get("parameters") instanceof Map<?, ?> parameters
                ? ClusterState.withStringKeys(parameters).keySet()
                : Set.of();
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

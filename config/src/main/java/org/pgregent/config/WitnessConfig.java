package org.pgregent.config;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.config.plugin.ProviderCatalog;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.config.schema.Document;
import org.pgregent.config.schema.Problem;
import org.pgregent.config.schema.Section;
import org.pgregent.core.model.NodeName;

/**
 * The configuration of a witness, which runs only an embedded DCS server so that two PostgreSQL nodes have a quorum. It
 * requires {@code witness: true}, because the {@code postgresql} section could be missing by mistake.
 */
public record WitnessConfig(
        String scope,
        NodeName name,
        LauncherConfig.DcsSection dcs,
        Path dataDir,
        RegentSection own,
        LogConfig log,
        List<String> hints) {

    private static final String EMBEDDED = "embedded";

    public static boolean isWitness(Map<String, Object> document) throws ConfigException {
        List<String> problems = new ArrayList<>();
        boolean witness = new Section("", document, problems).section("regent").flag("witness");
        if (!problems.isEmpty()) {
            throw new ConfigException(problems);
        }
        return witness;
    }

    public static WitnessConfig parse(Document document, ProviderCatalog catalog) throws ConfigException {
        List<String> problems = new ArrayList<>();
        Section top = new Section("", document.values(), problems);
        Section regent = top.section("regent");
        String scope =
                top.required("scope", "specify the name of the cluster that this witness belongs to, such as main");
        NodeName name = LauncherConfig.name(top, top);
        if (top.has("postgresql")) {
            regent.problem("witness", "conflicts with the postgresql section", "remove one of the two");
        }
        Optional<LauncherConfig.DcsSection> dcs = LauncherConfig.dcs(top, catalog, problems);
        Optional<Path> dataDir = dcs.flatMap(found -> {
            Section embedded = top.section(found.section()).section(EMBEDDED);
            if (!found.settings().containsKey(EMBEDDED)) {
                regent.problem(
                        "witness",
                        "requires an embedded DCS server, but the section " + found.section() + " configures none",
                        "add the section " + found.section() + "." + EMBEDDED + ", or do not run a witness");
                return Optional.empty();
            }
            embedded.required("data_dir", "specify the data directory of the embedded server");
            return embedded.path("data_dir");
        });
        RegentSection own = RegentSection.read(regent, dataDir.orElse(Path.of("/data_dir/unknown")));
        LogConfig log = LogConfig.read(top.section("log"));
        if (!problems.isEmpty()) {
            throw new ConfigException(problems);
        }
        return new WitnessConfig(
                scope,
                name,
                dcs.orElseThrow(),
                dataDir.orElseThrow(),
                own,
                log,
                LauncherConfig.hints(document, catalog).map(Problem::line).toList());
    }
}

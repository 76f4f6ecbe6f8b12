package org.pgregent.ctl;

import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.ctl.client.Cluster;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.pg.config.BackupSettings;

/**
 * What the commands must do about a repository whose keys a thief may have.
 *
 * @param section the value of postgresql.backup in the dynamic configuration
 */
record BackupTrust(CtlCommand command, Map<String, Object> section) {

    /** The locations of the untrusted repositories that were given up, by their IDs. The nodes keep their files. */
    private static final String FORMER = "former";

    static BackupTrust of(CtlCommand command, Cluster cluster) throws CtlException {
        DynamicConfig dynamic = new DynamicConfig(
                cluster.config().map(Cluster.SharedConfig::document).orElse(Map.of()));
        return new BackupTrust(command, new DynamicConfig(dynamic.section("postgresql")).section(BackupSettings.KEY));
    }

    /** Asks the agent, because a restore must also work without the DCS. */
    static BackupTrust of(BackupAgent agent) throws CtlException {
        return new BackupTrust(agent.command(), new DynamicConfig(agent.ask("jobs", Map.of())).section("settings"));
    }

    boolean isTrusted() {
        return BackupSettings.isTrusted(section);
    }

    private Map<String, Object> former() {
        return new DynamicConfig(section).section(FORMER);
    }

    /** Returns the patch of the section that switches to a repository which all members have prepared. */
    Map<String, Object> enabling(Map<String, Object> next, ClusterState state) throws CtlException {
        Object location = next.getOrDefault("repo", "");
        boolean same = location.equals(section.get("repo"));
        boolean returns = !same && former().containsValue(location);
        Map<String, Object> patch = new HashMap<>(next);
        if (isTrusted() && !returns) {
            return patch;
        }
        boolean unexposed = !same && !returns;
        for (Member member : state.members()) {
            Map<String, Object> answer =
                    new BackupAgent(command, member).ask("exposure", Map.of(BackupSettings.KEY, next));
            unexposed &= Boolean.TRUE.equals(answer.get("unexposed"));
        }
        patch.put(BackupSettings.TRUSTED, unexposed);
        if (!same) {
            keepForRestores(patch);
        }
        command.terminal()
                .println(
                        unexposed
                                ? "The new repository is trusted."
                                : "WARNING: the repository is not trusted, because it has no passphrase, or its path"
                                        + " or a secret is not known to be new. If no stolen machine could ever write"
                                        + " to it, run 'regentctl backup trust'.");
        return patch;
    }

    /** Returns the patch of the section that disables backups. The lack of trust outlasts that. */
    Map<String, Object> disabling() {
        Map<String, Object> patch = new HashMap<>(Json.ordered("id", null, "repo", null, "keep_days", null));
        keepForRestores(patch);
        return patch;
    }

    private void keepForRestores(Map<String, Object> patch) {
        if (!isTrusted() && section.get("id") instanceof String id) {
            patch.put(FORMER, Map.of(id, String.valueOf(section.get("repo"))));
        }
    }

    /**
     * Asks the operator unless the repository is trusted, and returns the fields that the request needs.
     *
     * @param location a former repository, or empty for the present one
     */
    Map<String, Object> confirmRestore(Optional<String> location) throws CtlException {
        Map<String, Object> fields = new HashMap<>();
        if (location.isPresent()) {
            fields.put(BackupSettings.KEY, Map.of("id", formerId(location.get())));
        } else if (isTrusted() || !section.containsKey("id")) {
            return fields;
        }
        command.terminal()
                .println(
                        "WARNING: this repository is not trusted since a rotation or recovery. " + BackupSettings.RISK);
        if (!command.terminal().confirm("Use it anyway?")) {
            throw new CtlException.Aborted();
        }
        fields.put(BackupSettings.ACCEPT_UNTRUSTED, true);
        return fields;
    }

    private String formerId(String location) throws CtlException {
        for (Map.Entry<String, Object> repository : former().entrySet()) {
            if (location.equals(repository.getValue())) {
                return repository.getKey();
            }
        }
        throw new CtlException("--from " + location + " is not among the former repositories " + former().values()
                + ": name one of them, or omit the option for the present one");
    }

    void printNotes() {
        if (!isTrusted()) {
            command.terminal().println("WARNING: this repository is not trusted; see 'regentctl health'.");
        }
        for (Object location : former().values()) {
            command.terminal()
                    .println("For earlier times, which are not trusted: regentctl restore --from " + location
                            + " --to TIME");
        }
    }
}

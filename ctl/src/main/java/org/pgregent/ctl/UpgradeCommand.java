package org.pgregent.ctl;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.Generation;
import org.pgregent.core.model.GenerationKey;
import org.pgregent.core.model.GenerationKey.Field;
import org.pgregent.core.model.GenerationKey.Kind;
import org.pgregent.core.model.GenerationKey.Stage;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "upgrade",
        description = {
            "Upgrade all nodes to another major version of PostgreSQL. Clients behind the pooler wait some seconds, and no standby is copied.",
            "",
            "Install the new version and your extensions on every node first. Any failure before the commit returns to the former version. Of three or more nodes, one standby"
                    + " keeps the former version, as a way back, until --finish."
        },
        footer = {
            "",
            "  regentctl upgrade --new-version 18 --check",
            "  regentctl upgrade --new-version 18",
            "  regentctl upgrade --finish"
        })
final class UpgradeCommand extends CtlCommand {
    private static final Duration POLL = Duration.ofMillis(500);
    private static final Duration JOIN_TIMEOUT = Duration.ofMinutes(10);

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> name = Optional.empty();

    @Option(names = "--new-version", paramLabel = "N", description = "The major version, 18 or later.")
    private Optional<Integer> version = Optional.empty();

    @Option(
            names = "--check",
            description = "Only check the nodes, rehearse on a copy of the schema, and predict the pause.")
    private boolean check;

    @Option(
            names = "--hold",
            paramLabel = "MEMBER",
            description = "The standby that keeps the former version. Of two nodes, that leaves the primary alone.")
    private Optional<String> hold = Optional.empty();

    @Option(names = "--no-hold", description = "Upgrade all standbys at once. There is then no way back.")
    private boolean noHold;

    @Option(
            names = "--hold-hours",
            paramLabel = "N",
            description = "When the held standby joins by itself. Default: ${DEFAULT-VALUE}.")
    private int holdHours = 24;

    @Option(
            names = "--max-pause",
            paramLabel = "SECONDS",
            description =
                    "Abort if the conversion takes longer. Default: a minute more than three times the prediction.")
    private Optional<Long> maxPause = Optional.empty();

    @Option(
            names = "--drop-logical-slots",
            description = "Accept the loss of the logical slots that cannot be carried over.")
    private boolean dropSlots;

    @Option(
            names = "--trust-schema",
            description =
                    "Accept that pg_upgrade and its rehearsal can run the functions of ordinary users as a superuser.")
    private boolean trustSchema;

    @Option(names = "--no-drain", description = "Disconnect clients instead of waiting for their transactions.")
    private boolean noDrain;

    @Option(names = "--status", description = "Show the running or the last upgrade.")
    private boolean status;

    @Option(names = "--cancel", description = "Abort an upgrade that is not committed yet.")
    private boolean cancel;

    @Option(names = "--finish", description = "Let the held standby join, and delete the former directories.")
    private boolean finish;

    @Option(
            names = "--back",
            description = "Return to the held standby's data. This discards all commits since the upgrade.")
    private boolean back;

    @Option(names = "--force", description = "Do not ask for confirmation, except before commits are discarded.")
    private boolean force;

    @Override
    int run() throws CtlException {
        if (Stream.of(version.isPresent(), status, cancel, finish, back)
                                .filter(given -> given)
                                .count()
                        != 1
                || check && version.isEmpty()) {
            throw new CtlException("specify one of --new-version N [--check], --status, --cancel, --finish and --back");
        }
        GenerationDialog dialog = new GenerationDialog(this, lastKnownState(name));
        Map<String, Object> now = dialog.askAny("status");
        GenerationKey key = GenerationDialog.key(now);
        if (status) {
            terminal().println(describe(key));
            GenerationDialog.progress(now).stream()
                    .filter(any -> key.isUnderWay())
                    .forEach(terminal()::println);
        } else if (cancel) {
            dialog.cancel();
        } else if (finish) {
            finish(dialog, key);
        } else if (!check && key.isUnderWay() && key.kind() == (back ? Kind.BACK : Kind.UPGRADE)) {
            terminal().println(describe(dialog.follow(key)));
        } else if (back) {
            back(dialog, key, number(now, "position"));
        } else if (key.isUnderWay() || !key.nodes(Field.HELD).isEmpty()) {
            throw new CtlException(describe(key));
        } else {
            upgrade(dialog);
        }
        return 0;
    }

    private static String describe(GenerationKey key) {
        List<String> sentences = new ArrayList<>();
        if (key.isUnderWay()) {
            return "The " + key.kind().description() + " is running.";
        } else if (key.stage() == Stage.ABORTED) {
            sentences.add("The last " + key.kind().description() + " was aborted: " + key.text(Field.REASON) + ".");
        }
        sentences.add(key.generation()
                .map(now -> "The cluster runs PostgreSQL " + now.version() + ".")
                .orElse("The cluster has not been upgraded."));
        if (!key.nodes(Field.HELD).isEmpty()) {
            sentences.add(
                    "%s keeps the former version, at most until %s or for %s MB of WAL. Run 'regentctl upgrade --finish' when your applications work, or else '--back'."
                            .formatted(
                                    key.text(Field.HELD),
                                    Instant.ofEpochSecond(key.number(Field.HELD_UNTIL)),
                                    megabytesUpTo(key, key.number(Field.HELD_UNTIL_LSN))));
        } else if (key.stage() == Stage.DONE && key.kind() != Kind.RESTORE) {
            sentences.add(
                    "No standby is held, so there is no way back. 'regentctl upgrade --finish' deletes any former directories.");
        }
        return String.join(" ", sentences);
    }

    private static long megabytesUpTo(GenerationKey key, long position) {
        return key.generation()
                .map(now -> Math.max(0, position - now.start().position().bytes()) >> 20)
                .orElse(0L);
    }

    private void upgrade(GenerationDialog dialog) throws CtlException {
        Member primary = BackupAgent.leader(this, dialog.state()).member();
        if (dialog.state().paused() || !primary.role().equals("leader")) {
            throw new CtlException(
                    "the cluster is paused, or is a standby cluster: resume it, or upgrade its source and clone that");
        }
        Map<Member, Map<String, Object>> results = checkAll(dialog);
        Map<String, Object> ofPrimary = results.getOrDefault(primary, Map.of());
        List<String> slots = GenerationDialog.strings(ofPrimary, "lost_slots");
        List<Member> standbys = results.entrySet().stream()
                .filter(each -> !each.getKey().leads() && !each.getValue().containsKey("lags"))
                .map(Map.Entry::getKey)
                .toList();
        List<String> obstacles = new ArrayList<>();
        results.forEach((member, result) -> GenerationDialog.strings(result, "obstacles")
                .forEach(obstacle -> obstacles.add(member.name() + ": " + obstacle)));
        if (!slots.isEmpty() && !dropSlots) {
            obstacles.add(
                    "the logical slots " + slots
                            + " would be lost, because a slot survives only from version 17 on, and with a connected consumer: accept that with --drop-logical-slots");
        }
        if (standbys.isEmpty() && results.size() > 1) {
            obstacles.add(
                    "no standby streams without a delay, but the new data must be on two nodes: see 'regentctl health'");
        }
        if (!obstacles.isEmpty()) {
            throw new CtlException(
                    "the cluster cannot be upgraded yet. Nothing was changed.\n  " + String.join("\n  ", obstacles));
        }

        long seconds = number(ofPrimary, "seconds");
        Optional<String> held = hold.or(() -> standbys.stream()
                        .filter(Member::mayLead)
                        .skip(1)
                        .map(Member::name)
                        .findFirst())
                .filter(any -> !noHold);
        terminal()
                .println("The cluster can be upgraded to PostgreSQL %s. Writes will pause for about %s s."
                        .formatted(version.orElseThrow(), seconds));
        terminal()
                .println(held.map(member -> member + " will keep the former version, as a way back.")
                        .orElse("There will be no way back after the commit"
                                + (standbys.isEmpty() ? "." : ", unless you name a standby with --hold.")));
        results.values().stream()
                .flatMap(result -> GenerationDialog.strings(result, "notes").stream())
                .distinct()
                .forEach(terminal()::println);
        terminal()
                .println("Physical slots begin anew, and a standby cluster must be cloned again."
                        + (slots.isEmpty() ? "" : " The logical slots " + slots + " will be lost."));
        if (seconds > 20) {
            terminal()
                    .println(
                            "Clients fail if their own timeouts are shorter than the pause. PgBouncer's query_wait_timeout is 120 s by default.");
        }
        dialog.warnOfPlainTransfer();
        if (!check) {
            confirm("Upgrade now?");
            GenerationKey done = dialog.follow(GenerationDialog.key(dialog.ask(
                    primary,
                    "upgrade",
                    Map.of(
                            "version",
                            version.orElseThrow(),
                            "drain",
                            !noDrain,
                            "lost_slots",
                            slots,
                            "trust_schema",
                            trustSchema,
                            "pause_seconds",
                            maxPause.orElse(60 + 3 * seconds),
                            "hold",
                            held.orElse(""),
                            "hold_seconds",
                            holdHours * 3600L,
                            "hold_mb",
                            results.values().stream()
                                    .mapToLong(result -> number(result, "hold_mb"))
                                    .min()
                                    .orElseThrow()))));
            terminal().println(describe(done));
            done.nodes(Field.MEMBERS).stream()
                    .filter(member -> !done.names(Field.HOLDERS, member))
                    .forEach(member -> terminal().println(member + " could not be upgraded in place, and is cloned."));
        }
    }

    private Map<Member, Map<String, Object>> checkAll(GenerationDialog dialog) throws CtlException {
        Map<Member, Map<String, Object>> results = new LinkedHashMap<>();
        terminal().printError("Checking " + MemberSelection.names(dialog.state().members()));
        for (Member member : dialog.state().leaderFirst()) {
            dialog.ask(member, "check", Map.of("version", version.orElseThrow(), "trust_schema", trustSchema));
        }
        Set<Object> shown = new HashSet<>(Set.of("Starting"));
        for (Member member : dialog.state().leaderFirst()) {
            while (!results.containsKey(member)) {
                DynamicConfig answer = new DynamicConfig(dialog.ask(member, "checked", Map.of()));
                Object text = answer.section("job").getOrDefault("text", "");
                switch (String.valueOf(answer.section("job").get("phase"))) {
                    case "done" -> results.put(member, answer.section("result"));
                    case "running" -> {
                        if (shown.add(text)) {
                            terminal().printError("  " + text);
                        }
                        terminal().sleep(POLL);
                    }
                    default ->
                        throw new CtlException(
                                "the check on " + member.name() + " did not end: repeat this command. " + text);
                }
            }
        }
        return results;
    }

    private void finish(GenerationDialog dialog, GenerationKey key) throws CtlException {
        String held = key.text(Field.HELD);
        if (!held.isEmpty()) {
            confirm("After this there is no way back to the former version. Continue?");
            dialog.askAny("finish");
            terminal().println(held + " joins the cluster.");
            for (long polls = 0;
                    lastKnownState(name)
                            .member(held)
                            .filter(member ->
                                    !member.leads() && !member.text("state").equals(Optional.of("streaming")))
                            .isPresent();
                    polls++) {
                if (polls > JOIN_TIMEOUT.dividedBy(POLL)) {
                    throw new CtlException(
                            held + " does not stream yet: see 'regentctl health', and repeat this command");
                }
                terminal().sleep(POLL);
            }
        }
        dialog.discardFormer(force);
    }

    private void back(GenerationDialog dialog, GenerationKey key, long position) throws CtlException {
        Member held = dialog.state()
                .member(key.text(Field.HELD))
                .orElseThrow(() -> new CtlException(
                        key.nodes(Field.HELD).isEmpty()
                                ? "no standby keeps the former version, so there is no way back"
                                : key.text(Field.HELD) + " has the former version, but is down: start it"));
        Generation now = key.generation().orElseThrow();
        terminal()
                .println(
                        "ALL COMMITS SINCE THE UPGRADE of %s WILL DISAPPEAR; that is %s MB of WAL so far. %s becomes the primary. The others keep the data of version %s aside, and clone it."
                                .formatted(
                                        Instant.ofEpochSecond(now.id() / 1000),
                                        megabytesUpTo(key, position),
                                        held.name(),
                                        now.version()));
        terminal()
                .println(
                        "They need room for that, or else 'regentctl upgrade --finish'. Unlogged tables will be empty, and logical replication from or to this cluster must be synchronized anew.");
        dialog.confirmName();
        terminal()
                .println(describe(
                        dialog.follow(GenerationDialog.key(dialog.ask(held, "back", Map.of("drain", !noDrain))))));
    }

    private void confirm(String question) throws CtlException {
        if (!force && !terminal().confirm(question)) {
            throw new CtlException.Aborted();
        }
    }

    private static long number(Map<String, Object> answer, String field) {
        return answer.get(field) instanceof Number number ? number.longValue() : 0;
    }
}

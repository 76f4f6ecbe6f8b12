package org.pgregent.ctl;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.pgregent.core.model.Generation;
import org.pgregent.core.model.GenerationKey;
import org.pgregent.core.model.GenerationKey.Stage;
import org.pgregent.core.model.GenerationRequest;
import org.pgregent.core.model.GenerationRequest.Kind;
import org.pgregent.core.model.Hold;
import org.pgregent.core.model.Lsn;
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
        if (hold.isPresent() && noHold) {
            throw new CtlException("specify only one of --hold and --no-hold");
        }
        if (holdHours < 1) {
            throw new CtlException("--hold-hours " + holdHours + " leaves no way back: use at least 1, or --no-hold");
        }
        GenerationDialog dialog = new GenerationDialog(this, lastKnownState(name));
        Map<String, Object> now = dialog.askAny("status");
        GenerationKey key = GenerationDialog.key(now);
        Lsn position = new Lsn(number(now, "position"));
        if (status) {
            terminal().println(describe(key, position));
            GenerationDialog.progress(now).stream()
                    .filter(any -> key.isUnderWay())
                    .forEach(terminal()::println);
        } else if (cancel) {
            dialog.cancel();
        } else if (finish) {
            finish(dialog, key);
        } else if (!check && key.isUnderWay() && key.kind() == (back ? Kind.BACK : Kind.UPGRADE)) {
            requireSameRequest(key);
            follow(dialog, key);
        } else if (back) {
            back(dialog, key, position.bytes());
        } else if (key.isUnderWay() || !key.held().isEmpty()) {
            throw new CtlException(describe(key, position));
        } else {
            upgrade(dialog);
        }
        return 0;
    }

    /** Refuses to follow a running upgrade whose options differ from this command's. */
    private void requireSameRequest(GenerationKey running) throws CtlException {
        String held =
                running.request().hold().map(standby -> standby.name().value()).orElse("");
        boolean otherVersion = version.isPresent()
                && version.get()
                        != running.request()
                                .upgrade()
                                .map(GenerationRequest.ToVersion::version)
                                .orElse(0)
                                .intValue();
        boolean otherHold = !held.equals(noHold ? "" : hold.orElse(held));
        if (otherVersion || otherHold) {
            throw new CtlException(
                    "an upgrade to version %s that holds %s is running: abort it with --cancel, or see --status"
                            .formatted(
                                    running.request()
                                            .upgrade()
                                            .map(GenerationRequest.ToVersion::version)
                                            .orElse(0)
                                            .intValue(),
                                    held.isEmpty() ? "no standby" : held));
        }
    }

    private static String describe(GenerationKey key, Lsn position) {
        List<String> sentences = new ArrayList<>();
        if (key.isUnderWay()) {
            return "The " + key.kind().description() + " is running.";
        } else if (key.stage() == Stage.ABORTED) {
            sentences.add("The last " + key.kind().description() + " was aborted: "
                    + key.progress().reason() + ".");
        }
        sentences.add(key.generation()
                .map(now -> "The cluster runs PostgreSQL " + now.version() + ".")
                .orElse("The cluster has not been upgraded."));
        Optional<Hold> limits = Hold.of(key);
        if (limits.isPresent()) {
            sentences.add("%s keeps the former version %s."
                    .formatted(
                            key.held().map(String::valueOf).orElse(""),
                            limits.get().describeEnd(Instant.now(), position)));
            sentences.add("Run 'regentctl upgrade --finish' when your applications work, or else '--back'.");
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
        UpgradeChecks checks = UpgradeChecks.run(dialog, version.orElseThrow(), trustSchema);
        List<String> slots = checks.lostSlots();
        List<String> obstacles = new ArrayList<>(checks.obstacles());
        if (!slots.isEmpty() && !dropSlots) {
            obstacles.add(
                    "the logical slots " + slots
                            + " would be lost, because a slot survives only from version 17 on, and with a connected consumer: accept that with --drop-logical-slots");
        }
        if (!obstacles.isEmpty()) {
            throw new CtlException(
                    "the cluster cannot be upgraded yet. Nothing was changed.\n  " + String.join("\n  ", obstacles));
        }

        Optional<String> held = standbyToHold(checks);
        explain(checks, held);
        dialog.warnOfPlainTransfer();
        if (check) {
            return;
        }
        confirm("Upgrade now?");
        Map<String, Object> request = new HashMap<>();
        request.put("version", version.orElseThrow());
        request.put("drain", !noDrain);
        request.put("lost_slots", slots);
        request.put("trust_schema", trustSchema);
        request.put("pause_seconds", maxPause.orElse(60 + 3 * checks.pauseSeconds()));
        request.put("hold", held.orElse(""));
        request.put("hold_seconds", holdHours * 3600L);
        request.put("hold_mb", checks.holdMegabytes());
        request.put("wal_rate", checks.walBytesPerSecond());
        follow(
                dialog,
                GenerationDialog.key(dialog.ask(primary, "upgrade", dialog.withMembers(checks.inPlace(), request))));
    }

    private void follow(GenerationDialog dialog, GenerationKey requested) throws CtlException {
        terminal().println(describe(dialog.follow(requested), Lsn.ZERO));
    }

    private Optional<String> standbyToHold(UpgradeChecks checks) throws CtlException {
        List<String> able = checks.standbys().stream()
                .filter(Member::mayLead)
                .map(Member::name)
                .toList();
        if (hold.isPresent() && !able.contains(hold.get())) {
            throw new CtlException(hold.get() + " is not a standby that streams without a delay and may be promoted:"
                    + " name another with --hold. Nothing was changed");
        }
        return noHold ? Optional.empty() : hold.or(() -> able.stream().skip(1).findFirst());
    }

    private void explain(UpgradeChecks checks, Optional<String> held) {
        List<String> lines = new ArrayList<>();
        lines.add("The cluster can be upgraded to PostgreSQL %s. Writes will pause for about %s s."
                .formatted(version.orElseThrow(), checks.pauseSeconds()));
        if (held.isPresent()) {
            Duration expected = Hold.expectedDuration(
                    Duration.ofHours(holdHours), checks.holdMegabytes() << 20, checks.walBytesPerSecond());
            String time = expected.toHours() < 2 ? expected.toMinutes() + " min" : expected.toHours() + " h";
            lines.add(held.get() + " will keep the former version, as a way back, for about " + time + ".");
            lines.add("That ends after %s h, or after %s MB of WAL, of which about %s MB per hour are expected."
                    .formatted(holdHours, checks.holdMegabytes(), (checks.walBytesPerSecond() * 3600) >> 20));
            lines.add("With synchronous_mode_strict, it also ends when no other standby is left.");
        } else {
            lines.add("There will be no way back"
                    + (checks.standbys().isEmpty() ? "." : ", unless you name a standby with --hold."));
        }
        lines.addAll(checks.notes());
        lines.add("Physical slots are created again, and a standby cluster must be cloned again."
                + (checks.lostSlots().isEmpty() ? "" : " The logical slots " + checks.lostSlots() + " will be lost."));
        if (checks.pauseSeconds() > 20) {
            lines.add("Clients fail if their own timeouts are shorter than the pause."
                    + " PgBouncer's query_wait_timeout is 120 s by default.");
        }
        lines.forEach(terminal()::println);
    }

    private void finish(GenerationDialog dialog, GenerationKey key) throws CtlException {
        String held = key.held().map(String::valueOf).orElse("");
        if (!held.isEmpty()) {
            confirm("After this there is no way back to the former version. Continue?");
            dialog.askAny(
                    "finish",
                    Map.of("generation", key.generation().map(String::valueOf).orElse("")));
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
                .member(key.held().map(String::valueOf).orElse(""))
                .orElseThrow(() -> new CtlException(
                        key.held().isEmpty()
                                ? "no standby keeps the former version, so there is no way back"
                                : key.held().map(String::valueOf).orElse("")
                                        + " has the former version, but is down: start it"));
        Generation now = key.generation().orElseThrow();
        Map<String, Object> request = Map.of(
                "drain",
                !noDrain,
                "generation",
                key.generation().map(String::valueOf).orElse(""));
        terminal().printError("Checking " + held.name());
        dialog.ask(held, "check-back", request);
        terminal()
                .println(
                        "ALL COMMITS SINCE THE UPGRADE of %s WILL DISAPPEAR; that is %s MB of WAL so far. %s becomes the primary. The others keep the data of version %s aside, and clone it."
                                .formatted(
                                        Instant.ofEpochSecond(now.id() / 1000),
                                        megabytesUpTo(key, position),
                                        held.name(),
                                        now.version()));
        terminal()
                .println("Each other node needs free space for a second copy of the database. Unlogged tables will be"
                        + " empty, and logical replication from or to this cluster must be synchronized again.");
        dialog.confirmName();
        follow(dialog, GenerationDialog.key(dialog.ask(held, "back", request)));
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

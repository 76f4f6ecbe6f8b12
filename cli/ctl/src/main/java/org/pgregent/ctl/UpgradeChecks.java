package org.pgregent.ctl;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;

/** What each running member has found in its check before a major upgrade. The primary comes first. */
record UpgradeChecks(Map<Member, Map<String, Object>> results) {
    private static final Duration POLL = Duration.ofMillis(500);

    /** Runs the checks, and shows their progress until all have ended. */
    static UpgradeChecks run(GenerationDialog dialog, int version, boolean trustSchema) throws CtlException {
        List<Member> members = dialog.runningMembers(GenerationDialog.CLONED_LATER);
        if (members.stream().noneMatch(Member::leads)) {
            throw new CtlException("the primary is stopped: see 'regentctl health'");
        }
        Map<Member, Map<String, Object>> results = new LinkedHashMap<>();
        dialog.command().terminal().printError("Checking " + MemberSelection.names(members));
        for (Member member : members) {
            dialog.ask(member, "check", Map.of("version", version, "trust_schema", trustSchema));
        }
        Set<Object> shown = new HashSet<>(Set.of("Starting"));
        for (Member member : members) {
            while (!results.containsKey(member)) {
                DynamicConfig answer = new DynamicConfig(dialog.ask(member, "checked", Map.of()));
                Object text = answer.section("job").getOrDefault("text", "");
                switch (String.valueOf(answer.section("job").get("phase"))) {
                    case "done" -> results.put(member, answer.section("result"));
                    case "running" -> {
                        if (shown.add(text)) {
                            dialog.command().terminal().printError("  " + text);
                        }
                        dialog.command().terminal().sleep(POLL);
                    }
                    default ->
                        throw new CtlException(
                                "the check on " + member.name() + " did not end: repeat this command. " + text);
                }
            }
        }
        return new UpgradeChecks(results);
    }

    /** Returns the members that can be upgraded in place. The notes tell the operator that the others are cloned. */
    List<Member> inPlace() {
        return results.entrySet().stream()
                .filter(each -> !each.getValue().containsKey("lags"))
                .map(Map.Entry::getKey)
                .toList();
    }

    List<Member> standbys() {
        return inPlace().stream().filter(member -> !member.leads()).toList();
    }

    List<String> obstacles() {
        List<String> obstacles = new ArrayList<>();
        results.forEach((member, result) -> GenerationDialog.strings(result, "obstacles")
                .forEach(obstacle -> obstacles.add(member.name() + ": " + obstacle)));
        if (standbys().isEmpty() && results.size() > 1) {
            obstacles.add("no standby streams without a delay, but the new data must be on two nodes:"
                    + " see 'regentctl health'");
        }
        return obstacles;
    }

    List<String> notes() {
        return results.values().stream()
                .flatMap(result -> GenerationDialog.strings(result, "notes").stream())
                .distinct()
                .toList();
    }

    List<String> lostSlots() {
        return GenerationDialog.strings(ofPrimary(), "lost_slots");
    }

    long pauseSeconds() {
        return number(ofPrimary(), "seconds");
    }

    long walBytesPerSecond() {
        return number(ofPrimary(), "wal_rate");
    }

    /** Returns how much WAL every node can retain for a held standby. */
    long holdMegabytes() {
        return results.values().stream()
                .mapToLong(result -> number(result, "hold_mb"))
                .min()
                .orElseThrow();
    }

    private Map<String, Object> ofPrimary() {
        return results.values().iterator().next();
    }

    private static long number(Map<String, Object> answer, String field) {
        return answer.get(field) instanceof Number number ? number.longValue() : 0;
    }
}

package org.pgregent.soak.check;

import java.util.List;
import java.util.regex.Pattern;

/** The document that {@code regentctl health -f json} prints. */
public record Health(State state, String summary, List<Problem> problems) {

    private static final Pattern COMMAND = Pattern.compile("'(?:sudo )?((?:regent|regentctl|systemctl) [^']+)'");

    /**
     * Matches advised commands that the soak never runs, because they give up data, a guarantee or a machine. All
     * injected faults are temporary, so the cluster must recover without these commands.
     */
    private static final Pattern DESTRUCTIVE =
            Pattern.compile("failover|recover|remove|invite|disable|edit-config|--finish");

    public enum State {
        OK,
        DEGRADED,
        DOWN,
        UNKNOWN
    }

    public record Problem(String check, String severity, String problem, String remedy) {

        boolean isNotice() {
            return severity.equals("notice");
        }

        boolean isHeldStandby() {
            return check.equals("generation") && severity.equals("warning");
        }
    }

    /** Whether an upgrade keeps a standby on the old version. */
    public boolean holdsAStandby() {
        return problems.stream().anyMatch(Problem::isHeldStandby);
    }

    /** Whether the cluster is OK, or is degraded only because an upgrade keeps a standby on the old version. */
    public boolean isHealthy() {
        return state == State.OK
                || (state == State.DEGRADED && holdsAStandby() && troubles().isEmpty());
    }

    private List<Problem> troubles() {
        return problems.stream()
                .filter(each -> !each.isNotice() && !each.isHeldStandby())
                .toList();
    }

    /** Returns the commands that the report recommends, except for destructive ones. */
    public List<String> advisedCommands() {
        return troubles().stream()
                .flatMap(problem -> COMMAND.matcher(problem.remedy()).results())
                .map(match -> match.group(1))
                .filter(DESTRUCTIVE.asPredicate().negate())
                .toList();
    }
}

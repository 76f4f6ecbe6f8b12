package org.pgregent.launcher;

import java.io.PrintStream;
import java.util.concurrent.Callable;
import org.pgregent.core.decide.Rule;
import org.pgregent.core.decide.RuleGroup;
import org.pgregent.core.rules.RuleBook;
import picocli.CommandLine.Command;

/** The {@code regent rules} command, which lists the decision rules that the agent's log refers to. */
@Command(
        name = "rules",
        mixinStandardHelpOptions = true,
        usageHelpWidth = 120,
        description = {
            "Prints the agent's decision rules in evaluation order. In each HA cycle, the first rule that applies"
                    + " determines the action.",
            "",
            "To see a running agent's last decision and its rule, use: regentctl explain"
        })
final class RulesCommand implements Callable<Integer> {

    @Override
    public Integer call() {
        print(System.out);
        return 0;
    }

    static void print(PrintStream out) {
        int number = 0;
        for (RuleGroup group : RuleBook.GROUPS) {
            out.printf("%s%d. %s%n", number == 0 ? "" : System.lineSeparator(), ++number, group.title());
            for (Rule rule : group.rules()) {
                out.printf("   - %s%s%n", rule.sentence(), rule.inPause() ? "" : " (not in pause)");
            }
        }
    }
}

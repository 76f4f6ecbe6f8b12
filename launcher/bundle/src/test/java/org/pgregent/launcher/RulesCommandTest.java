package org.pgregent.launcher;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import org.junit.jupiter.api.Test;
import org.pgregent.core.rules.RuleBook;

class RulesCommandTest {

    @Test
    void eachRuleIsPrintedBelowItsGroup() {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        RulesCommand.print(new PrintStream(out, true, StandardCharsets.UTF_8));

        String text = out.toString(StandardCharsets.UTF_8);
        assertThat(text)
                .startsWith("1. Fencing: stop a primary that may no longer accept writes\n   - 'regent recover' has ");
        RuleBook.RULES.forEach(rule -> assertThat(text).contains("   - " + rule.sentence()));
        assertThat(text).contains("the standby with the most WAL acquires the leader key (not in pause)");
    }
}

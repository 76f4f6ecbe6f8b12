package org.pgregent.launcher.ctl;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import picocli.CommandLine;
import picocli.CommandLine.Help;
import picocli.CommandLine.Help.Ansi;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Model.PositionalParamSpec;

/** Checks that docs/ctl.md matches the commands. {@code bin/write-reference} writes it again. */
class CtlReferenceTest {

    private static final Path FILE = Path.of("..", "..", "docs", "ctl.md");

    private static final String HEAD = """
            # regentctl

            Written by `bin/write-reference` from the command itself; do not edit it by hand.

            `bin/regentctl` (or `java -jar pgregent.jar ctl`) looks at clusters and tells their agents what to do. It is made to take
            the place of `patronictl`: commands, options, tables, questions, messages and exit codes are the same, and it speaks to
            Patroni's agents as well as to ours. `explain`, `watch` and `check` are its own.

            ## Which cluster, and how it is reached

            | | |
            | --- | --- |
            | `regentctl -c node1.yml list` | by the store that an agent's configuration names |
            | `regentctl -d etcd3://10.0.0.7:2379 list main` | by the store, in one word |
            | `regentctl --api-url http://10.0.0.1:8008 list` | by any member's REST interface; nothing of the store is needed |

            Without any of them the file that `PATRONICTL_CONFIG_FILE` names is read, else `~/.config/patroni/patronictl.yaml`; `PATRONI_…`
            variables win over it. What changes something goes to the members over REST, with the user and password of `ctl.authentication`
            or `restapi.authentication`, and the certificates of the section `ctl`. Two things need the store itself: `remove`, and
            leaving an order for a switchover where no member answers.

            ## First steps

            ```
            $ regentctl list
            + Cluster: main (7710461402056691073) -----+----+-------------+-----+------------+-----+
            | Member | Host     | Role    | State     | TL | Receive LSN | Lag | Replay LSN | Lag |
            +--------+----------+---------+-----------+----+-------------+-----+------------+-----+
            | node1  | 10.0.0.1 | Leader  | running   |  3 |             |     |            |     |
            | node2  | 10.0.0.2 | Replica | streaming |  3 |   0/5000060 |   0 |  0/5000060 |   0 |
            +--------+----------+---------+-----------+----+-------------+-----+------------+-----+
            ```

            Read it from right to left: a lag that grows, a timeline (TL) that stays behind, a state other than running or streaming,
            no leader. Then ask the member why: `regentctl explain -m node2`.

            A member for maintenance: `switchover` if it leads, then stop its agent. All of them at once: `pause --wait`, do it, `resume --wait`.
            A parameter that needs a restart: `edit-config -p max_connections=200`, then `restart main --pending`.

            ## For scripts

            `--force` asks nothing, `-f json` prints data. Exit codes: 0 done, 1 an error or not confirmed, 2 wrong command line. What a member
            refuses is printed as `Failed: …` and ends with 0, as scripts for `patronictl` expect it: look at the text.

            Where this differs from `patronictl`: a member that does not answer is told in a sentence, and the others are still asked;
            changes of the configuration are coloured in place and not shown in a pager.

            ## The commands
            """;

    @Test
    void thePageIsUpToDate() throws IOException {
        String now = HEAD
                + CtlMain.commandLine().getSubcommands().values().stream()
                        .map(CtlReferenceTest::section)
                        .collect(Collectors.joining());
        if (Boolean.getBoolean("rewrite")) {
            Files.writeString(FILE, now);
        }
        assertThat(Files.readString(FILE))
                .as("docs/ctl.md is stale: run bin/write-reference and commit the difference")
                .isEqualTo(now);
    }

    private static String section(CommandLine command) {
        CommandSpec spec = command.getCommandSpec();
        StringBuilder text = new StringBuilder("\n### " + spec.name() + "\n\n");
        text.append(lines(spec.usageMessage().description())).append("\n\n```\n");
        text.append(new Help(spec, Help.defaultColorScheme(Ansi.OFF))
                        .synopsis(0)
                        .strip())
                .append('\n');
        String examples = lines(spec.usageMessage().footer());
        text.append(examples.isEmpty() ? "" : "\n" + examples + "\n").append("```\n\n");
        text.append("| | |\n| --- | --- |\n");
        for (PositionalParamSpec parameter : spec.positionalParameters()) {
            text.append(row(parameter.paramLabel(), parameter));
        }
        for (OptionSpec option : spec.options()) {
            // Every command has these options, so the page describes them once.
            if (!List.of("--help", "--version", "--api-url", "--group").contains(option.longestName())) {
                String names = String.join(", ", option.names());
                text.append(row(names + (option.arity().max() == 0 ? "" : " " + option.paramLabel()), option));
            }
        }
        return text.toString();
    }

    private static String lines(String... lines) {
        return String.join("\n", lines).stripIndent().replaceFirst("^\n+", "").stripTrailing();
    }

    private static String row(String name, ArgSpec argument) {
        String what = String.join(" ", argument.description());
        if (argument.completionCandidates() != null) {
            what = what.replace("${COMPLETION-CANDIDATES}", String.join(", ", argument.completionCandidates()));
        }
        return "| `" + name.replace("|", "\\|") + "` | " + what.replace("|", "\\|") + " |\n";
    }
}

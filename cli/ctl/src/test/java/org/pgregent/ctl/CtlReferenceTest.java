package org.pgregent.ctl;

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

/** Checks that docs/ctl.md matches the command definitions. {@code bin/dev/write-reference} regenerates the file. */
public class CtlReferenceTest {

    private static final Path FILE = Path.of("../../docs/ctl.md");

    private static final String HEAD = """
            # regentctl

            This page is generated from the command definitions by `bin/dev/write-reference`; do not edit it.

            `bin/regentctl` (or `java -jar pgregent.jar ctl`) shows the state of a cluster and sends requests to its
            agents. It replaces `patronictl`: it has the same commands, options, tables, prompts, messages and exit
            codes, and works with both Patroni and pgregent members. It adds commands for health checks, backups,
            restores and upgrades, which use the [administration API](api.md).

            ## Connecting to a cluster

            `regentctl` reads the cluster state from the DCS (distributed configuration store) or from a member's REST
            API:

            | Command | Source of the cluster state |
            | --- | --- |
            | `regentctl -c node1.yml list` | The DCS in an agent's configuration file or, with the embedded quorum, the local agent |
            | `regentctl -d etcd3://10.0.0.7:2379 list main` | The DCS at this URL |
            | `regentctl --api-url http://10.0.0.1:8008 list` | Any member's REST API; no DCS access is needed |

            Without `-c`, `-d` or `--api-url`, `regentctl` reads the file named by `PATRONICTL_CONFIG_FILE`, or else
            `~/.config/patroni/patronictl.yaml`. `PATRONI_…` variables override the file. If there is neither a file
            nor a variable, it reads the local agent's configuration in `/etc/pgregent`. Changes are sent to the
            members' REST API, with the credentials from `ctl.authentication` or `restapi.authentication` and the
            certificates from the `ctl` section. Only `remove`, and requesting a switchover when no member responds,
            need direct DCS access.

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

            In this table, look for growing lag, a timeline (TL) that stays behind the leader's, a state other than
            running or streaming, or a missing leader. To see why a member is in its state, run
            `regentctl explain -m node2`.

            * To reboot a machine, run `maintenance start NODE` before and `maintenance end NODE` afterwards.
            * For maintenance on all members, run `pause --wait` before and `resume --wait` afterwards.
            * To change a parameter that requires a restart, run `edit-config -p max_connections=200`, then
              `restart --rolling --pending`.

            ## Use in scripts

            `--force` skips all prompts, and `-f json` prints JSON. The exit code is 0 on success, 1 on an error or a
            declined prompt, and 2 for an invalid command line. If a member rejects a request, `regentctl` prints
            `Failed: …` and exits with 0, as `patronictl` does, so scripts must check the output.

            Unlike `patronictl`, `regentctl` reports an unreachable member in one sentence and continues with the other
            members. It also prints configuration diffs in color directly, without a pager.

            ## Commands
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
                .as("docs/ctl.md is stale: run bin/dev/write-reference and commit the difference")
                .isEqualTo(now);
    }

    /** Returns the section of the manual for a command. */
    public static String section(CommandLine command) {
        CommandSpec spec = command.getCommandSpec();
        StringBuilder text = new StringBuilder("\n### " + spec.name() + "\n\n");
        text.append(lines(spec.usageMessage().description())).append("\n\n```\n");
        text.append(new Help(spec, Help.defaultColorScheme(Ansi.OFF))
                        .synopsis(0)
                        .strip())
                .append('\n');
        String examples = lines(spec.usageMessage().footer());
        text.append(examples.isEmpty() ? "" : "\n" + examples + "\n").append("```\n\n");
        text.append(
                spec.args().stream()
                                        .allMatch(arg -> arg.hidden()
                                                || (arg instanceof OptionSpec option
                                                        && (option.usageHelp() || option.versionHelp())))
                                && !spec.qualifiedName().startsWith("regentctl")
                        ? ""
                        : "| | |\n| --- | --- |\n");
        for (PositionalParamSpec parameter : spec.positionalParameters()) {
            text.append(row(parameter.paramLabel(), parameter));
        }
        for (OptionSpec option : spec.options()) {
            // Omit the options that every command has from the per-command tables.
            if (!option.hidden()
                    && !List.of("--help", "--version", "--api-url", "--group").contains(option.longestName())) {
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

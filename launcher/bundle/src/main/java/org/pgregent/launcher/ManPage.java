package org.pgregent.launcher;

import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import org.pgregent.core.agent.Agent;
import picocli.CommandLine;
import picocli.CommandLine.Help.Ansi;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Model.PositionalParamSpec;

/** Generates a command's manual page in man(7) format, from the same data as {@code --help}. */
final class ManPage {

    private final StringBuilder text = new StringBuilder();

    private ManPage() {}

    static String of(CommandLine command) {
        ManPage page = new ManPage();
        page.write(command);
        return page.text.toString();
    }

    private void write(CommandLine command) {
        CommandSpec spec = command.getCommandSpec();
        String name = spec.name();
        line(".\\\" Generated from the command definition. Do not edit.");
        line(".TH " + name.toUpperCase(Locale.ROOT) + " 1 \"\" \"pgregent " + Agent.OWN_VERSION + "\" \"pgregent\"");
        line(".nh");
        line(".ad l");
        section("NAME");
        line(name + " \\- " + escaped(firstSentence(spec)));
        section("SYNOPSIS");
        synopsis(command);
        section("DESCRIPTION");
        plain(spec.usageMessage().description());
        arguments(spec, Set.of());
        Set<String> inherited = new LinkedHashSet<>();
        spec.options().stream().filter(OptionSpec::inherited).forEach(option -> inherited.add(option.longestName()));
        Map<String, CommandLine> subcommands = command.getSubcommands();
        if (subcommands.values().stream().anyMatch(ManPage::isShown)) {
            section("COMMANDS");
            subcommands.values().stream()
                    .filter(ManPage::isShown)
                    .distinct()
                    .forEach(each -> subcommand(each, inherited));
        }
        String[] footer = spec.usageMessage().footer();
        if (footer.length > 0) {
            section("EXAMPLES");
            verbatim(footer);
        }
    }

    private static boolean isShown(CommandLine command) {
        return !command.getCommandSpec().usageMessage().hidden()
                && !command.getCommandName().equals("help");
    }

    private static String firstSentence(CommandSpec spec) {
        String all = String.join(" ", spec.usageMessage().description()).strip();
        int end = all.indexOf(": ");
        String first = end < 0 ? all.replaceFirst("\\.( .*)?$", "") : all.substring(0, end);
        return first.substring(0, 1).toLowerCase(Locale.ROOT) + first.substring(1);
    }

    private void synopsis(CommandLine command) {
        line(".nf");
        command.getHelp().synopsis(0).lines().forEach(each -> line(escaped(each)));
        line(".fi");
    }

    private void subcommand(CommandLine command, Set<String> known) {
        CommandSpec spec = command.getCommandSpec();
        line(".SS " + spec.name());
        plain(spec.usageMessage().description());
        arguments(spec, known);
        verbatim(spec.usageMessage().footer());
    }

    /** Writes the positional parameters and the options, except for the already described {@code known} options. */
    private void arguments(CommandSpec spec, Set<String> known) {
        for (PositionalParamSpec parameter : spec.positionalParameters()) {
            if (!parameter.hidden()) {
                item("\\fI" + escaped(parameter.paramLabel()) + "\\fR", parameter);
            }
        }
        for (OptionSpec option : spec.options()) {
            if (!option.hidden() && !known.contains(option.longestName())) {
                List<String> names = new ArrayList<>();
                for (String name : option.names()) {
                    names.add("\\fB" + escaped(name) + "\\fR");
                }
                String value = option.arity().max() > 0 ? "=\\fI" + escaped(option.paramLabel()) + "\\fR" : "";
                item(String.join(", ", names) + value, option);
            }
        }
    }

    private void item(String head, ArgSpec argument) {
        line(".TP");
        line(head);
        plain(argument.description());
    }

    private void plain(String[] lines) {
        for (String each : lines) {
            line(each.isBlank() ? ".PP" : escaped(Ansi.OFF.string(each).strip()));
        }
    }

    private void verbatim(String[] lines) {
        if (lines.length == 0) {
            return;
        }
        line(".PP");
        line(".nf");
        for (String each : lines) {
            line(escaped(Ansi.OFF.string(String.format(each))));
        }
        line(".fi");
    }

    private void section(String title) {
        line(".SH " + title);
    }

    /** Escapes text for roff, which treats a line that begins with a dot or an apostrophe as a request. */
    private static String escaped(String plain) {
        String escaped = plain.replace("\\", "\\e").replace("-", "\\-");
        return escaped.startsWith(".") || escaped.startsWith("'") ? "\\&" + escaped : escaped;
    }

    private void line(String line) {
        text.append(line).append('\n');
    }
}

package org.pgregent.ctl;

import java.util.stream.Collectors;
import org.pgregent.ctl.console.Terminal;
import picocli.CommandLine;
import picocli.CommandLine.IParameterExceptionHandler;
import picocli.CommandLine.MissingParameterException;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.UnmatchedArgumentException;

final class UsageErrorHandler implements IParameterExceptionHandler {

    private final Terminal terminal;

    UsageErrorHandler(Terminal terminal) {
        this.terminal = terminal;
    }

    @Override
    public int handleParseException(ParameterException failure, String[] arguments) {
        CommandLine command = failure.getCommandLine();
        String name = command.getCommandSpec().qualifiedName();
        terminal.printError("Usage: " + command.getHelp().synopsis(0).strip());
        terminal.printError("Try '" + name + " --help' for help.");
        terminal.printError("");
        terminal.printError("Error: " + describe(failure));
        return CommandLine.ExitCode.USAGE;
    }

    private static String describe(ParameterException failure) {
        if (failure instanceof MissingParameterException missing) {
            return "Missing argument "
                    + missing.getMissing().stream().map(ArgSpec::paramLabel).collect(Collectors.joining(", ", "'", "'"))
                    + ".";
        }
        if (failure instanceof UnmatchedArgumentException unmatched
                && !unmatched.getUnmatched().isEmpty()) {
            String argument = unmatched.getUnmatched().get(0);
            if (argument.startsWith("-")) {
                return "No such option: " + argument;
            }
            return failure.getCommandLine().getSubcommands().isEmpty()
                    ? "Got unexpected extra argument (" + argument + ")"
                    : "No such command '" + argument + "'.";
        }
        return failure.getMessage();
    }
}

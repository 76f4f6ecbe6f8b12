package org.pgregent.ctl;

import picocli.AutoComplete;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(
        name = "completion",
        description = "Print a shell completion script for the commands and options.",
        footer = {
            "",
            "  source <(regentctl completion bash)                                      for the current shell",
            "  regentctl completion bash > /etc/bash_completion.d/regentctl             for all users"
        })
final class CompletionCommand extends CtlCommand {

    enum Shell {
        bash,
        zsh
    }

    @Parameters(paramLabel = "SHELL", description = "${COMPLETION-CANDIDATES}")
    private Shell shell;

    @Override
    int run() {
        if (shell == Shell.zsh) {
            terminal().println("autoload -U +X bashcompinit && bashcompinit");
        }
        terminal().println(AutoComplete.bash("regentctl", CtlMain.commandLine()));
        return 0;
    }
}

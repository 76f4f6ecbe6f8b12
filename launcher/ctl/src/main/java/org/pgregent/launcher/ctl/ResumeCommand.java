package org.pgregent.launcher.ctl;

import picocli.CommandLine.Command;

@Command(
        name = "resume",
        description = "Leave maintenance mode: the agents manage PostgreSQL again.",
        footer = {
            "",
            "Check the cluster first: a manually stopped server will be started, and a diverged server will be rewound."
        })
final class ResumeCommand extends MaintenanceCommand {

    ResumeCommand() {
        super(false);
    }
}

package org.pgregent.ctl;

import picocli.CommandLine.Command;

@Command(
        name = "pause",
        description = {
            "Enter maintenance mode: until resume, the agents do not start, stop or promote PostgreSQL automatically.",
            "",
            "The leader keeps the leader key, and a switchover to a"
                    + " named candidate still works. If the primary crashes,"
                    + " there is no automatic failover."
        },
        footer = {"", "  regentctl pause --wait && apt-get upgrade && regentctl resume --wait"})
final class PauseCommand extends PauseChangeCommand {

    PauseCommand() {
        super(true);
    }
}

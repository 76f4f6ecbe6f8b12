package org.pgregent.operations.provisioning;

import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import org.pgregent.config.ClientConfig;
import org.pgregent.host.AsUser;

/** The settings, the user postgres and the programs of the machine that is being set up. */
public final class LocalMachine {
    private LocalMachine() {}

    public static String text(ClientConfig config, String key) throws SetupException {
        return config.text(key)
                .orElseThrow(() -> new SetupException(
                        key + " is missing in this node's configuration: set it, because this command needs it"));
    }

    public static AsUser postgres() throws IOException, InterruptedException {
        return AsUser.named("postgres")
                .orElseThrow(() -> new SetupException("the user postgres does not exist: install postgresql-common"));
    }

    /** Runs a program and returns its output. */
    public static String execute(String... command) throws IOException, InterruptedException {
        Process process = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .directory(new File("/"))
                .start();
        process.getOutputStream().close();
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8).strip();
        if (process.waitFor() != 0) {
            throw new SetupException("'" + String.join(" ", command) + "' failed: " + output);
        }
        return output;
    }
}

package org.pgregent.it.kubernetes;

import java.io.IOException;
import java.nio.file.Files;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;

/** The sections of docs/kubernetes.md that contain shell commands. */
public enum DocSection {
    IMAGE("Build the image"),
    INSTALL("Install"),
    CONNECT("Connect"),
    SETTINGS("Change settings"),
    UPGRADE("Upgrade"),
    MAJOR_UPGRADE("Major upgrade"),
    BACKUP("Backup"),
    ARCHIVE("Point-in-time recovery"),
    REMOVE("Remove"),
    QUORUM("Run without access to the Kubernetes API"),
    FROM_PATRONI("Migrate from Patroni"),
    FROM_SPILO("Migrate from Spilo"),
    GLIBC("Reindex after a glibc change");

    final String heading;

    DocSection(String heading) {
        this.heading = heading;
    }

    /** Runs this section's commands and returns their output. */
    public String runOn(KubernetesNode node) throws IOException, InterruptedException {
        String output = node.run(Objects.requireNonNull(commandsByHeading().get(heading), heading));
        System.out.println("## " + heading + "\n" + output);
        return output;
    }

    static Map<String, String> commandsByHeading() throws IOException {
        Map<String, String> commands = new LinkedHashMap<>();
        String heading = "";
        boolean inBlock = false;
        for (String line : Files.readAllLines(KubernetesNode.REPOSITORY.resolve("docs/kubernetes.md"))) {
            if (line.startsWith("```")) {
                inBlock = !inBlock;
            } else if (inBlock) {
                commands.merge(heading, line + "\n", String::concat);
            } else if (line.startsWith("## ")) {
                heading = line.substring(3);
            }
        }
        return commands;
    }
}

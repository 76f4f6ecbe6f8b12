package org.pgregent.bundle.kubernetes;

import java.io.IOException;
import java.nio.file.Files;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;

/** The sections of docs/kubernetes.md that have commands. */
enum Page {
    IMAGE("The image"),
    INSTALL("Install"),
    CONNECT("Connect"),
    SETTINGS("Change settings"),
    UPGRADE("Upgrade"),
    BACKUP("Backup"),
    REMOVE("Remove"),
    QUORUM("Without rights in the API"),
    FROM_PATRONI("Move from Patroni"),
    FROM_SPILO("Move from Spilo"),
    GLIBC("Another glibc");

    final String heading;

    Page(String heading) {
        this.heading = heading;
    }

    /** Returns what the section's commands print. */
    String runOn(KubernetesNode node) throws IOException, InterruptedException {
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

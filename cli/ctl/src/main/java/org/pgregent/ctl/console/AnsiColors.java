package org.pgregent.ctl.console;

import java.util.List;

public final class AnsiColors {

    private static final String RED = "\u001b[31m";
    private static final String GREEN = "\u001b[32m";
    private static final String YELLOW = "\u001b[33m";
    private static final String NONE = "\u001b[0m";

    private static final List<String> HEALTHY_STATES = List.of("| running ", "| streaming ");

    private AnsiColors() {}

    public static String diffLine(String line) {
        return line.startsWith("+") ? GREEN + line + NONE : line.startsWith("-") ? RED + line + NONE : line;
    }

    /** Colors the rows: green for the leader, yellow for a pending restart, red if neither running nor streaming. */
    public static String members(String table) {
        StringBuilder painted = new StringBuilder();
        boolean head = true;
        for (String line : table.split("\n", -1)) {
            boolean row = line.startsWith("|") && !head;
            head = head && !line.startsWith("|");
            String colour = !row || line.startsWith("|  ")
                    ? ""
                    : HEALTHY_STATES.stream().noneMatch(line::contains)
                            ? RED
                            : line.contains("Leader ") ? GREEN : line.contains("| * ") ? YELLOW : "";
            painted.append(painted.length() == 0 ? "" : "\n")
                    .append(colour)
                    .append(line)
                    .append(colour.isEmpty() ? "" : NONE);
        }
        return painted.toString();
    }
}

package org.pgregent.ctl.console;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** An ASCII table. If any cell has several lines, the rows are separated by horizontal lines. */
final class TextTable {

    record Column(String title, boolean right) {}

    private final List<Column> columns;
    private final List<List<List<String>>> rows = new ArrayList<>();

    TextTable(List<Column> columns) {
        this.columns = List.copyOf(columns);
    }

    void add(List<String> cells) {
        rows.add(cells.stream().map(cell -> List.of(cell.split("\n", -1))).toList());
    }

    /** @param title the title to write into the top border; it is truncated if it does not fit */
    String text(Optional<String> title) {
        List<Integer> widths = new ArrayList<>();
        for (int i = 0; i < columns.size(); i++) {
            int column = i;
            int widest = rows.stream()
                    .flatMap(row -> row.get(column).stream())
                    .mapToInt(TextTable::width)
                    .max()
                    .orElse(0);
            widths.add(Math.max(widest, width(columns.get(i).title())));
        }
        String border = border(widths);
        boolean lines = rows.stream().flatMap(List::stream).anyMatch(cell -> cell.size() > 1);
        StringBuilder text = new StringBuilder();
        text.append(title.map(heading -> titled(border, heading)).orElse(border))
                .append('\n');
        text.append(line(columns.stream().map(Column::title).toList(), widths)).append('\n');
        text.append(border);
        for (List<List<String>> row : rows) {
            int height = row.stream().mapToInt(List::size).max().orElse(1);
            for (int i = 0; i < height; i++) {
                int at = i;
                List<String> cells = row.stream()
                        .map(cell -> at < cell.size() ? cell.get(at) : "")
                        .toList();
                text.append('\n').append(line(cells, widths));
            }
            if (lines) {
                text.append('\n').append(border);
            }
        }
        if (!lines) {
            text.append('\n').append(border);
        }
        return text.toString();
    }

    private static String titled(String border, String title) {
        int room = border.length() - 2;
        String shown = title.length() > room ? title.substring(0, room) : title;
        return border.charAt(0) + shown + border.substring(1 + shown.length());
    }

    private static String border(List<Integer> widths) {
        StringBuilder border = new StringBuilder("+");
        widths.forEach(width -> border.append("-".repeat(width + 2)).append('+'));
        return border.toString();
    }

    private String line(List<String> cells, List<Integer> widths) {
        StringBuilder line = new StringBuilder("|");
        for (int i = 0; i < cells.size(); i++) {
            String gap = " ".repeat(widths.get(i) - width(cells.get(i)));
            boolean right = columns.get(i).right();
            line.append(' ')
                    .append(right ? gap + cells.get(i) : cells.get(i) + gap)
                    .append(" |");
        }
        return line.toString();
    }

    private static int width(String text) {
        return text.codePointCount(0, text.length());
    }
}

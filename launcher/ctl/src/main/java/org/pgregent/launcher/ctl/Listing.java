package org.pgregent.launcher.ctl;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import org.pgregent.core.cluster.Json;

/** Rows of values under titles, printed as a table for people or as data for programs. Titles may be equal. */
final class Listing {

    /** @param shown the title in tables for people */
    record Column(String title, String shown, boolean right) {
        static Column left(String title) {
            return new Column(title, title, false);
        }

        static Column right(String title) {
            return new Column(title, title, true);
        }
    }

    /** A value that people see otherwise than programs do; these get it even if it is null. */
    record Cell(String shown, Object data) {}

    private static final Object NOTHING = "";

    private final List<Column> columns;
    private final boolean titled;

    /** Each with a value for every column, by its place. */
    private final List<List<Object>> rows = new ArrayList<>();

    Listing(List<Column> columns) {
        this(columns, true);
    }

    /** @param titled whether tsv begins with the titles */
    Listing(List<Column> columns, boolean titled) {
        this.columns = List.copyOf(columns);
        this.titled = titled;
    }

    /** By the columns' titles; what is missing is empty, and left out of data. */
    void add(Map<String, Object> row) {
        rows.add(columns.stream()
                .map(column -> Optional.ofNullable(row.get(column.title())).orElse(NOTHING))
                .toList());
    }

    /** One for each column, in their order. */
    void add(List<Cell> row) {
        rows.add(List.copyOf(row));
    }

    /** Without the last line break. */
    String text(Format format, Optional<String> title) {
        return switch (format) {
            case pretty -> pretty(title, false);
            case tsv -> tsv("\t");
            case json -> Json.spaced(data());
            case yaml, yml -> Yamls.block(data());
        };
    }

    /** @param flat what has parts of its own is written in one line */
    String pretty(Optional<String> title, boolean flat) {
        TextTable table = new TextTable(columns.stream()
                .map(column -> new TextTable.Column(column.shown(), column.right()))
                .toList());
        rows.forEach(
                row -> table.add(row.stream().map(value -> cell(value, flat)).toList()));
        return table.text(title);
    }

    String tsv(String delimiter) {
        List<String> lines = new ArrayList<>();
        if (titled) {
            lines.add(columns.stream().map(Column::title).collect(Collectors.joining(delimiter)));
        }
        rows.forEach(
                row -> lines.add(row.stream().map(value -> cell(value, true)).collect(Collectors.joining(delimiter))));
        return String.join("\n", lines);
    }

    private static String cell(Object value, boolean flat) {
        if (value instanceof Map || value instanceof List) {
            return flat ? Yamls.flow(value) : Yamls.block(value).stripTrailing();
        }
        return value instanceof Cell cell ? cell.shown() : value.toString();
    }

    /** Of columns with the same title the last one counts. */
    private List<Map<String, Object>> data() {
        List<Map<String, Object>> all = new ArrayList<>();
        for (List<Object> row : rows) {
            Map<String, Object> data = new LinkedHashMap<>();
            for (int i = 0; i < columns.size(); i++) {
                Object value = row.get(i);
                if (!value.equals(NOTHING)) {
                    data.put(columns.get(i).title(), value instanceof Cell cell ? cell.data() : value);
                }
            }
            all.add(data);
        }
        return all;
    }
}

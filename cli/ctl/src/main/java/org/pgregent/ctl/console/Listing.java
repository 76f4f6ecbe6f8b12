package org.pgregent.ctl.console;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import org.pgregent.core.cluster.Json;

/** Tabular output that can be printed as a text table, TSV, JSON or YAML. Column titles need not be unique. */
public final class Listing {

    /** A table column. The format {@code pretty} uses {@code shown} as its heading; others use {@code title}. */
    public record Column(String title, String shown, boolean right) {
        public static Column left(String title) {
            return new Column(title, title, false);
        }

        public static Column right(String title) {
            return new Column(title, title, true);
        }
    }

    /** A value with one form for text output ({@code shown}) and one for JSON and YAML ({@code data}, may be null). */
    public record Cell(String shown, Object data) {}

    private static final Object NOTHING = "";

    private final List<Column> columns;
    private final boolean titled;

    private final List<List<Object>> rows = new ArrayList<>();

    public Listing(List<Column> columns) {
        this(columns, true);
    }

    /** @param titled whether TSV output begins with a header line */
    public Listing(List<Column> columns, boolean titled) {
        this.columns = List.copyOf(columns);
        this.titled = titled;
    }

    /** Adds a row whose keys are column titles. A missing value is blank in tables and omitted from JSON and YAML. */
    public void add(Map<String, Object> row) {
        rows.add(columns.stream()
                .map(column -> Optional.ofNullable(row.get(column.title())).orElse(NOTHING))
                .toList());
    }

    public void add(List<Cell> row) {
        rows.add(List.copyOf(row));
    }

    /** Renders the rows in the given format. Only YAML output ends with a line break. */
    public String text(Format format, Optional<String> title) {
        return switch (format) {
            case pretty -> pretty(title, false);
            case tsv -> tsv("\t");
            case json -> Json.spaced(data());
            case yaml, yml -> Yamls.block(data());
        };
    }

    /** Renders the rows as a text table. If {@code flat}, maps and lists in a cell are written on one line. */
    String pretty(Optional<String> title, boolean flat) {
        TextTable table = new TextTable(columns.stream()
                .map(column -> new TextTable.Column(column.shown(), column.right()))
                .toList());
        rows.forEach(
                row -> table.add(row.stream().map(value -> cell(value, flat)).toList()));
        return table.text(title);
    }

    public String tsv(String delimiter) {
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

    /** Returns the rows as maps, for JSON and YAML. If several columns have the same title, the last column wins. */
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

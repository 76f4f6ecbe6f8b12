package org.pgregent.ctl.console;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.pgregent.ctl.console.Listing.Cell;
import org.pgregent.ctl.console.Listing.Column;

/** Compares query results with the output of {@code patronictl query} 4.1.5. */
class SqlValueTest {

    private static String print(Format format, Cell... cells) {
        Listing listing = new Listing(
                List.of(cells).stream().map(cell -> Column.left("x")).toList());
        listing.add(List.of(cells));
        return listing.text(format, Optional.empty()).strip();
    }

    /**
     * Checks how a value of each SQL type is printed in a table, in JSON and in YAML. The expected values come from
     * {@code patronictl}, except where it crashes: on decimals in JSON and YAML, and on times in JSON.
     */
    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', nullValues = "NULL", textBlock = """
            int4        | NULL                      | None                             | null                   | null
            int8        | 7                         | 7                                | 7                      | 7
            oid         | 5                         | 5                                | 5                      | 5
            bool        | t                         | True                             | true                   | true
            bool        | f                         | False                            | false                  | false
            float8      | 1.5                       | 1.5                              | 1.5                    | 1.5
            float8      | 2                         | 2.0                              | 2.0                    | 2.0
            float8      | 0                         | 0.0                              | 0.0                    | 0.0
            float8      | 1e+15                     | 1000000000000000.0               | 1000000000000000.0     | 1000000000000000.0
            float8      | 1e+20                     | 1e+20                            | 1.0E+20                | 1.0E+20
            float8      | -1.2345678901234568e+17   | -1.2345678901234568e+17          | -1.2345678901234568E+17 | -1.2345678901234568E+17
            float8      | 1e-05                     | 1e-05                            | 0.000010               | 0.000010
            float8      | NaN                       | nan                              | "NaN"                  | .NaN
            float8      | -Infinity                 | -inf                             | "-Infinity"            | -.inf
            numeric     | 1.50                      | 1.50                             | 1.50                   | 1.50
            numeric     | 1000000000000000000000000 | 1000000000000000000000000        | 1000000000000000000000000 | 1000000000000000000000000
            timestamp   | 2026-01-02 03:04:05       | 2026-01-02 03:04:05              | "2026-01-02 03:04:05"  | 2026-01-02 03:04:05
            timestamp   | infinity                  | infinity                         | "infinity"             | infinity
            timestamptz | 2026-01-02 01:04:05.5+00  | 2026-01-02 01:04:05.500000+00:00 | "2026-01-02 01:04:05.500000+00:00" | 2026-01-02 01:04:05.500000+00:00
            timestamptz | 2026-01-02 01:04:05+05:30 | 2026-01-02 01:04:05+05:30        | "2026-01-02 01:04:05+05:30" | 2026-01-02 01:04:05+05:30
            date        | 2026-01-02                | 2026-01-02                       | "2026-01-02"           | 2026-01-02
            timetz      | 03:04:05+02               | 03:04:05+02:00                   | "03:04:05+02:00"       | 03:04:05+02:00
            text        | 5                         | 5                                | "5"                    | '5'
            text        | 2026-01-02                | 2026-01-02                       | "2026-01-02"           | '2026-01-02'
            text        | true                      | true                             | "true"                 | 'true'
            money       | $1.00                     | $1.00                            | "$1.00"                | $1.00
            jsonb       | "text"                    | text                             | "text"                 | text
            jsonb       | null                      | None                             | null                   | null
            jsonb       | {"a": [1, null, 1.5]}     | {'a': [1, None, 1.5]}            | {"a": [1, null, 1.5]}  | NULL
            """)
    void keepsItsTypeInJsonAndYaml(String type, String text, String shown, String json, String yaml) {
        Cell cell = SqlValue.of(type, text);
        assertThat(cell.shown()).isEqualTo(shown);
        assertThat(print(Format.json, cell)).isEqualTo("[{\"x\": " + json + "}]");
        if (yaml != null) {
            assertThat(print(Format.yaml, cell)).isEqualTo("- x: " + yaml);
        }
    }

    @Test
    void arraysAreLists() {
        assertThat(SqlValue.isList("_int4")).isTrue();
        assertThat(SqlValue.isList("_uuid")).isFalse();
        assertThat(SqlValue.list("_int4", new Integer[][] {{1, 2}, {3, null}}).shown())
                .isEqualTo("[[1, 2], [3, None]]");
        assertThat(SqlValue.list("_float8", new Double[] {1e20, 2.0}).shown()).isEqualTo("[1e+20, 2.0]");
        Cell texts = SqlValue.list("_text", new String[] {"it's", "a\"b'c", "b\\c", "n\nl", "é"});
        assertThat(texts.shown()).isEqualTo("[\"it's\", 'a\"b\\'c', 'b\\\\c', 'n\\nl', 'é']");
        assertThat(print(Format.json, texts))
                .isEqualTo("[{\"x\": [\"it's\", \"a\\\"b'c\", \"b\\\\c\", \"n\\nl\", \"\\u00e9\"]}]");
    }

    /**
     * If several result columns have the same name, the table and TSV formats show all of them, but JSON keeps only the
     * last column. Here that column holds an empty string, which JSON must not print as null.
     */
    @Test
    void columnsMayHaveTheSameName() {
        Cell[] cells = {SqlValue.of("int4", "1"), SqlValue.of("text", "")};
        assertThat(print(Format.tsv, cells[0], SqlValue.of("int4", "2"))).isEqualTo("x\tx\n1\t2");
        assertThat(print(Format.pretty, cells[0], SqlValue.of("int4", "2"))).contains("\n| x | x |\n", "\n| 1 | 2 |\n");
        assertThat(print(Format.json, cells)).isEqualTo("[{\"x\": \"\"}]");
    }
}

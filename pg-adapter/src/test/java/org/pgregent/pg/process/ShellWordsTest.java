package org.pgregent.pg.process;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class ShellWordsTest {

    /** Command lines and their expected arguments, from Python's {@code shlex.split}, which Patroni uses. */
    private static final Map<String, List<String>> SPLIT = Map.of(
            "", List.of(),
            "  /x/y  a\tb ", List.of("/x/y", "a", "b"),
            "a 'b c' \"d e\"", List.of("a", "b c", "d e"),
            "a\\ b c\\\\d", List.of("a b", "c\\d"),
            "x='1 2'3", List.of("x=1 23"),
            "'' \"\"", List.of("", ""),
            "\"a\\\"b\\$c\\\\\"", List.of("a\"b\\$c\\"),
            "'it\\s' $HOME *", List.of("it\\s", "$HOME", "*"));

    @Test
    void splitsAsAShellWould() {
        SPLIT.forEach(
                (text, arguments) -> assertThat(ShellWords.split(text)).as(text).isEqualTo(arguments));
    }

    @Test
    void rejectsUnterminatedQuotesAndEscapes() {
        for (String open : List.of("a 'b", "a \"b", "a \"b\\\"", "a\\")) {
            assertThatThrownBy(() -> ShellWords.split(open))
                    .as(open)
                    .isInstanceOf(IllegalArgumentException.class)
                    .hasMessageContaining(open);
        }
    }
}

package org.pgregent.rest;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.config.PageToken;

class LogsAndTokensTest {

    @Test
    void aTokenEndsWithItsTimeAndWithThePassword() {
        PageToken tokens = new PageToken("a:b");
        String token = tokens.validUntil(Instant.ofEpochSecond(100));
        assertThat(tokens.accepts(token, Instant.ofEpochSecond(99))).isTrue();
        assertThat(tokens.accepts(token, Instant.ofEpochSecond(100))).isFalse();
        assertThat(tokens.accepts("9" + token, Instant.EPOCH)).isFalse();
        assertThat(new PageToken("a:c").accepts(token, Instant.EPOCH)).isFalse();
    }

    @Test
    void aLogIsFollowedInWholeLinesAndThroughATruncation(@TempDir Path directory) throws IOException {
        Path file = Files.writeString(directory.resolve("log"), "ä\nb");
        Map<String, Object> first = Logs.ofFile(file, "");
        assertThat(first).containsEntry("lines", List.of("ä"));
        Files.writeString(file, "c\nThe failed archive command was: secret\n", StandardOpenOption.APPEND);
        Map<String, Object> second = Logs.ofFile(file, "" + first.get("cursor"));
        assertThat(second).containsEntry("lines", List.of("bc", "The failed archive command was: ***"));
        Files.writeString(file, "PASSWORD 'x'\n");
        assertThat(Logs.ofFile(file, "" + second.get("cursor"))).containsEntry("lines", List.of("PASSWORD '***"));
    }
}

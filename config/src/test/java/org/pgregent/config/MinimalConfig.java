package org.pgregent.config;

import java.util.List;
import java.util.Map;
import org.pgregent.config.schema.Document;

/** A node's configuration with only the required keys. */
final class MinimalConfig {

    private MinimalConfig() {}

    static Document document() {
        return Document.of(
                Map.of(
                        "scope",
                        "main",
                        "name",
                        "n1",
                        "restapi",
                        Map.of("listen", "a:1"),
                        "zookeeper",
                        Map.of("hosts", List.of("z:1")),
                        "postgresql",
                        Map.of(
                                "listen",
                                "a:2",
                                "data_dir",
                                "/x/y",
                                "authentication",
                                Map.of("superuser", Map.of("username", "u"), "replication", Map.of("username", "r")))),
                "file");
    }
}

package org.pgregent.rest;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.dataformat.yaml.YAMLMapper;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.openapi4j.parser.OpenApi3Parser;
import org.pgregent.admin.model.Problem.Reason;
import org.pgregent.admin.protocol.Endpoints;

/**
 * Checks docs/openapi.yaml, and the reference that is made from it. {@code bin/dev/write-reference} regenerates both.
 */
class ApiReferenceTest {
    private static final Path DESCRIPTION = Path.of("../docs/openapi.yaml");
    private static final Path REFERENCE = Path.of("../docs/api-reference.md");

    private static final String PAGE = """
            # Administration API reference

            This page is generated from [openapi.yaml](openapi.yaml) by `bin/dev/write-reference`; do not edit it.
            [The guide](api.md) has examples, and the [REST reference](rest-reference.md) defines the callers.

            An action whose response is an *operation* answers with status 202 and an [OperationStatus](#operationstatus). It
            takes the query parameter `id`, which makes the request safe to repeat. The others answer with 200.

            ## Actions

            %s
            ## Actions between agents

            These may change with any version. An agent adds the query parameter `only` with the name of the member that must answer.

            %s
            ## Errors

            Every error has a [Problem](#problem) as its body. Except with the last three reasons, nothing was changed.

            | Reason | Status | Meaning |
            | --- | --- | --- |
            %s
            ## Objects

            Fields in bold are required. A missing boolean is false.
            %s""";

    @Test
    void theDescriptionIsValidAndBothFilesAreUpToDate() throws Exception {
        ObjectMapper yaml = new YAMLMapper();
        JsonNode api = yaml.valueToTree(new OpenApiDescription().document());
        assertUpToDate(DESCRIPTION, yaml.writeValueAsString(api));
        assertThat(new OpenApi3Parser().parse(DESCRIPTION.toFile(), true).getPaths())
                .containsKey(Endpoints.BACKUP.path());
        assertUpToDate(
                REFERENCE, PAGE.formatted(actions(api, "clients"), actions(api, "agents"), errors(), objects(api)));
    }

    private static void assertUpToDate(Path file, String text) throws IOException {
        if (Boolean.getBoolean("rewrite")) {
            Files.writeString(file, text);
        }
        assertThat(file)
                .as("run bin/dev/write-reference and commit the difference")
                .hasContent(text);
    }

    private static String actions(JsonNode api, String tag) {
        StringBuilder table = new StringBuilder(
                row("Action", "Caller", "Request", "Response", "Meaning") + "| --- ".repeat(5) + "|\n");
        for (Map.Entry<String, JsonNode> path : api.get("paths").properties()) {
            for (Map.Entry<String, JsonNode> method : path.getValue().properties()) {
                JsonNode action = method.getValue();
                if (action.at("/tags/0").asText().equals(tag)) {
                    String response = action.has("x-result")
                            ? "operation with " + type(action.get("x-result"))
                            : type(action.at("/responses/200").findPath("schema"));
                    table.append(row(
                            "`" + method.getKey().toUpperCase(Locale.ROOT) + " " + path.getKey() + "`",
                            action.get("x-access").asText(),
                            request(action),
                            response,
                            action.get("description").asText()));
                }
            }
        }
        return table.toString();
    }

    private static String request(JsonNode action) {
        if (action.has("requestBody")) {
            return type(action.get("requestBody").findPath("schema"));
        }
        return action.get("parameters").findValuesAsText("name").stream()
                .filter(name -> !name.equals("id"))
                .map(name -> "`?" + name + "=`")
                .collect(Collectors.joining(", "));
    }

    private static String errors() {
        return Stream.of(Reason.values())
                .map(reason -> row(
                        "`" + OpenApiDescription.lower(reason.name()) + "`",
                        Integer.toString(reason.httpStatus()),
                        OpenApiDescription.comment(Reason.class, "[^,/]*\\s" + reason + "\\(")))
                .collect(Collectors.joining());
    }

    private static String objects(JsonNode api) {
        StringBuilder text = new StringBuilder();
        for (Map.Entry<String, JsonNode> object : api.at("/components/schemas").properties()) {
            JsonNode schema = object.getValue();
            text.append("\n### " + object.getKey() + "\n\n"
                    + schema.get("description").asText() + "\n\n");
            schema.path("oneOf").forEach(kind -> text.append("* " + type(kind) + "\n"));
            for (Map.Entry<String, JsonNode> field : schema.path("properties").properties()) {
                boolean required = schema.path("required").valueStream().anyMatch(name -> name.asText()
                        .equals(field.getKey()));
                String description = field.getValue().path("description").asText();
                text.append("* %1$s`%2$s`%1$s (%3$s)%4$s\n"
                        .formatted(
                                required ? "**" : "",
                                field.getKey(),
                                type(field.getValue()),
                                description.isEmpty() ? "" : ": " + description));
            }
        }
        return text.toString();
    }

    private static String type(JsonNode schema) {
        if (schema.has("allOf")) {
            return type(schema.at("/allOf/0"));
        } else if (schema.has("items")) {
            return "list of " + type(schema.get("items"));
        } else if (schema.has("$ref")) {
            String name = schema.get("$ref").asText().replaceFirst(".*/", "");
            return "[" + name + "](#" + OpenApiDescription.lower(name) + ")";
        } else if (schema.has("enum")) {
            return schema.get("enum").valueStream().map(JsonNode::asText).collect(Collectors.joining("`, `", "`", "`"));
        } else if (!schema.path("additionalProperties").isEmpty()) {
            return "object of " + type(schema.get("additionalProperties"));
        }
        return schema.path("format").asText().equals("date-time")
                ? "time"
                : schema.get("type").asText();
    }

    private static String row(String... cells) {
        return "| " + String.join(" | ", cells) + " |\n";
    }
}

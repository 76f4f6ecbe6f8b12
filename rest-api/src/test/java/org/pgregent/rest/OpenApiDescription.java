package org.pgregent.rest;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.core.cluster.Json.ordered;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.reflect.Field;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.RecordComponent;
import java.lang.reflect.Type;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.pgregent.admin.model.Problem;
import org.pgregent.admin.model.Result;
import org.pgregent.admin.protocol.ApiJson;
import org.pgregent.admin.protocol.Call;
import org.pgregent.admin.protocol.Endpoint;
import org.pgregent.admin.protocol.Endpoint.Empty;
import org.pgregent.admin.protocol.Endpoints;
import org.pgregent.admin.protocol.PeerEndpoints;

/** Derives the OpenAPI description from the endpoints, their records and the comments in their sources. */
final class OpenApiDescription {
    static final String JSON = "application/json";
    private static final Path SOURCES = Path.of("../client/admin/src/main/java");

    private final Map<String, Map<String, Object>> paths = new LinkedHashMap<>();
    private final Map<String, Object> schemas = new TreeMap<>();

    Map<String, Object> document() throws ReflectiveOperationException {
        for (Class<?> table : List.of(Endpoints.class, PeerEndpoints.class)) {
            for (Field field : table.getFields()) {
                add(field, (Endpoint<?, ?>) field.get(null));
            }
        }
        Map<String, Object> info = ordered(
                "title",
                "The administration API of pgregent",
                "version",
                "1",
                "description",
                "Unknown fields in a request are refused. A client must ignore unknown fields in a response.");
        Map<String, Object> components = ordered(
                "securitySchemes", Map.of("password", ordered("type", "http", "scheme", "basic")), "schemas", schemas);
        return ordered(
                "openapi",
                "3.0.3",
                "info",
                info,
                "security",
                List.of(Map.of("password", List.of())),
                "paths",
                paths,
                "components",
                components);
    }

    private void add(Field field, Endpoint<?, ?> endpoint) {
        Map<String, Object> action = ordered(
                "operationId",
                lower(field.getName()),
                "description",
                comment(field.getDeclaringClass(), "[^;=/]* " + field.getName() + " ="));
        action.put("tags", List.of(field.getDeclaringClass() == Endpoints.class ? "clients" : "agents"));
        action.put("x-access", lower(endpoint.access().name()));
        endpoint.result().ifPresent(result -> action.put("x-result", schema(result)));
        action.put("parameters", parameters(endpoint));
        if (endpoint.hasBody() && endpoint.request() != Empty.class) {
            action.put("requestBody", Map.of("content", content(endpoint.request())));
        }
        action.put(
                "responses",
                ordered(
                        Integer.toString(endpoint.successStatus()),
                        ordered(
                                "description",
                                endpoint.startsOperation() ? "Admitted" : "Done",
                                "content",
                                content(endpoint.response())),
                        "default",
                        ordered(
                                "description",
                                "The status follows from the reason",
                                "content",
                                content(Problem.class))));
        paths.computeIfAbsent(endpoint.path(), path -> new LinkedHashMap<>())
                .put(lower(endpoint.method().name()), action);
    }

    private List<Object> parameters(Endpoint<?, ?> endpoint) {
        List<Object> parameters = new ArrayList<>();
        if (endpoint.startsOperation()) {
            parameters.add(ordered(
                    "name",
                    Call.ID_PARAMETER,
                    "in",
                    "query",
                    "description",
                    describe(Call.class, "id"),
                    "schema",
                    ordered("type", "string", "pattern", "^" + Call.ID_SYNTAX + "$")));
        }
        if (!endpoint.hasBody()) {
            for (RecordComponent part : endpoint.request().getRecordComponents()) {
                boolean inPath = part.getName().equals("id");
                parameters.add(ordered(
                        "name",
                        part.getName(),
                        "in",
                        inPath ? "path" : "query",
                        "required",
                        inPath,
                        "description",
                        describe(endpoint.request(), part.getName()),
                        "schema",
                        schema(part.getGenericType())));
            }
        }
        return parameters;
    }

    private Map<String, Object> content(Class<?> type) {
        return Map.of(JSON, Map.of("schema", schema(type)));
    }

    private Map<String, Object> schema(Type type) {
        if (type instanceof ParameterizedType generic) {
            Type[] arguments = generic.getActualTypeArguments();
            Map<String, Object> element = schema(arguments[arguments.length - 1]);
            if (generic.getRawType() == Optional.class) {
                return element;
            }
            return generic.getRawType() == List.class
                    ? ordered("type", "array", "items", element)
                    : ordered("type", "object", "additionalProperties", element);
        }
        Class<?> plain = (Class<?>) type;
        return switch (plain.getSimpleName()) {
            case "Object" -> ordered();
            case "String" -> ordered("type", "string");
            case "boolean" -> ordered("type", "boolean");
            case "int", "Integer" -> ordered("type", "integer", "format", "int32");
            case "long", "Long" -> ordered("type", "integer", "format", "int64");
            case "Instant" -> ordered("type", "string", "format", "date-time");
            case "Secret" -> ordered("type", "string", "format", "password");
            case "byte[]" -> ordered("type", "string", "format", "byte");
            default ->
                plain.isEnum()
                        ? ordered(
                                "type",
                                "string",
                                "enum",
                                Stream.of(plain.getEnumConstants())
                                        .map(constant -> ApiJson.text(constant).replace("\"", ""))
                                        .toList())
                        : reference(plain);
        };
    }

    private Map<String, Object> reference(Class<?> type) {
        Map<String, Object> schema =
                ordered("description", comment(type).split("@param")[0].strip());
        if (type.isSealed()) {
            schema.put(
                    "oneOf",
                    Stream.of(type.getPermittedSubclasses()).map(this::schema).toList());
            schema.put("discriminator", Map.of("propertyName", "type"));
        } else {
            addProperties(type, schema);
        }
        Object namesake = schemas.put(type.getSimpleName(), schema);
        assertThat(namesake).as("another record named " + type.getSimpleName()).isIn(null, schema);
        return Map.of("$ref", "#/components/schemas/" + type.getSimpleName());
    }

    private void addProperties(Class<?> record, Map<String, Object> schema) {
        Map<String, Object> properties = new LinkedHashMap<>();
        List<String> required = new ArrayList<>();
        if (Result.class.isAssignableFrom(record)) {
            properties.put("type", ordered("type", "string", "enum", List.of(record.getSimpleName())));
            required.add("type");
        }
        for (RecordComponent part : record.getRecordComponents()) {
            String name = lower(part.getName().replaceAll("[A-Z]", "_$0"));
            Map<String, Object> property = schema(part.getGenericType());
            String description = describe(record, part.getName());
            if (!description.isEmpty()) {
                // OpenAPI 3.0 ignores everything beside a reference.
                property = property.containsKey("$ref") ? ordered("allOf", List.of(property)) : property;
                property.put("description", description);
            }
            properties.put(name, property);
            if (!Set.of(Optional.class, List.class, Map.class, boolean.class).contains(part.getType())) {
                required.add(name);
            }
        }
        schema.put("type", "object");
        schema.put("properties", properties);
        if (!required.isEmpty()) {
            schema.put("required", required);
        }
    }

    private static String describe(Class<?> record, String component) {
        Matcher text =
                Pattern.compile("@param " + component + " (.*?)( @param|$)").matcher(comment(record));
        return text.find() ? text.group(1) : "";
    }

    private static String comment(Class<?> type) {
        return comment(type, "[^;{/]*(?:record|interface) " + type.getSimpleName() + "\\b");
    }

    /** Returns the Javadoc before the declaration that matches this pattern, as one line. */
    static String comment(Class<?> owner, String declaration) {
        String source;
        try {
            source = Files.readString(
                    SOURCES.resolve(owner.getNestHost().getName().replace('.', '/') + ".java"));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        Matcher end = Pattern.compile("\\*/" + declaration).matcher(source);
        assertThat(end.find()).as("a comment for %s in %s", declaration, owner).isTrue();
        return source.substring(source.lastIndexOf("/**", end.start()) + 3, end.start())
                .replaceAll("(\\s*\n\\s*\\*?)+\\s*", " ")
                .strip();
    }

    static String lower(String name) {
        return name.toLowerCase(Locale.ROOT);
    }
}

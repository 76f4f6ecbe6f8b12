package org.pgregent.config.source;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.JsonToken;
import com.fasterxml.jackson.core.io.IOContext;
import com.fasterxml.jackson.dataformat.yaml.YAMLFactory;
import com.fasterxml.jackson.dataformat.yaml.YAMLParser;
import java.io.IOException;
import java.io.Reader;
import java.io.StringReader;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.yaml.snakeyaml.LoaderOptions;
import org.yaml.snakeyaml.events.ScalarEvent;

/** Parses YAML. Unlike plain Jackson, it resolves anchors, aliases and merge keys instead of ignoring them. */
public final class YamlDocument {

    private static final Factory YAML = new Factory();
    private static final String MERGE = "<<";

    /**
     * Limits alias expansion: nested aliases could turn a few lines into billions of values. Real configurations are
     * far smaller.
     */
    private static final int MAX_VALUES = 100_000;

    /** Limits the nesting depth, because the document is processed recursively on threads with small stacks. */
    private static final int MAX_DEPTH = 50;

    /** A YAML error and its position. The message omits the source text, which may contain a password. */
    public static final class Malformed extends Exception {
        private static final long serialVersionUID = 1L;

        Malformed(String message) {
            super(message);
        }
    }

    /** Exposes the anchors of scalar values, which Jackson's parser does not report. */
    private static final class Parser extends YAMLParser {

        Parser(IOContext context, int features, int yamlFeatures, LoaderOptions options, Reader text) {
            super(context, features, yamlFeatures, options, null, text);
        }

        @Nullable
        String anchor() {
            return _lastEvent instanceof ScalarEvent scalar ? scalar.getAnchor() : _currentAnchor;
        }
    }

    private static final class Factory extends YAMLFactory {
        private static final long serialVersionUID = 1L;

        @Override
        protected Parser _createParser(Reader text, IOContext context) {
            return new Parser(context, _parserFeatures, _yamlParserFeatures, _loaderOptions, text);
        }

        @Override
        public Parser createParser(String text) throws IOException {
            return (Parser) super.createParser(new StringReader(text));
        }
    }

    private final Parser parser;
    private final Map<String, Anchored> anchors = new HashMap<>();
    private int values;
    private int depth;

    private record Anchored(@Nullable Object value, int values) {}

    private YamlDocument(Parser parser) {
        this.parser = parser;
    }

    /** Parses the text into maps, lists, strings, numbers and booleans. Returns null for an empty document. */
    public static @Nullable Object read(String text) throws Malformed {
        try (Parser parser = YAML.createParser(text)) {
            YamlDocument reader = new YamlDocument(parser);
            if (parser.nextToken() == null) {
                return null;
            }
            Object value = reader.value();
            if (parser.nextToken() != null) {
                throw reader.malformed("a second YAML document begins; only one is allowed");
            }
            return value;
        } catch (JsonProcessingException e) {
            String where =
                    e.getLocation() == null ? "" : " at line " + e.getLocation().getLineNr();
            throw new Malformed(
                    "is not valid YAML" + where + ": " + firstLine(e.getOriginalMessage()) + "; correct the syntax");
        } catch (IOException | IllegalArgumentException e) {
            // The parser throws these for a scalar that looks like a number but is not one, for example.
            throw new Malformed("is not valid YAML: " + e.getClass().getSimpleName() + "; correct it");
        }
    }

    private static String firstLine(@Nullable String text) {
        return text == null ? "unknown reason" : text.lines().findFirst().orElse("unknown reason");
    }

    private Malformed malformed(String what) {
        return new Malformed(
                "cannot be used: at line " + parser.currentLocation().getLineNr() + " " + what);
    }

    private void count(int more) throws Malformed {
        values += more;
        if (values > MAX_VALUES) {
            throw malformed("the document has more than " + MAX_VALUES + " values; check for nested aliases");
        }
    }

    private @Nullable Object value() throws IOException, Malformed {
        if (parser.isCurrentAlias()) {
            String name = parser.getText();
            Anchored anchored = anchors.get(name);
            if (anchored == null) {
                throw malformed("an alias refers to an undefined anchor;"
                        + " define the anchor first, or quote a value that begins with *");
            }
            count(anchored.values());
            return anchored.value();
        }
        String anchor = parser.anchor();
        int before = values;
        count(1);
        if (++depth > MAX_DEPTH) {
            throw malformed("the document is nested more than " + MAX_DEPTH + " levels deep; flatten it");
        }
        Object value = plain();
        depth--;
        if (anchor != null) {
            anchors.put(anchor, new Anchored(value, values - before));
        }
        return value;
    }

    private @Nullable Object plain() throws IOException, Malformed {
        JsonToken token = parser.currentToken();
        return switch (token) {
            case START_OBJECT -> mapping();
            case START_ARRAY -> {
                List<@Nullable Object> list = new ArrayList<>();
                while (parser.nextToken() != JsonToken.END_ARRAY) {
                    list.add(value());
                }
                yield list;
            }
            case VALUE_TRUE -> true;
            case VALUE_FALSE -> false;
            case VALUE_NULL -> null;
            case VALUE_NUMBER_INT, VALUE_NUMBER_FLOAT -> parser.getNumberValue();
            default -> parser.getText();
        };
    }

    /** Reads a mapping. Its explicit keys take precedence over keys merged in with {@code <<}. */
    private Map<String, @Nullable Object> mapping() throws IOException, Malformed {
        Map<String, @Nullable Object> map = new LinkedHashMap<>();
        Map<String, @Nullable Object> merged = new LinkedHashMap<>();
        while (parser.nextToken() == JsonToken.FIELD_NAME) {
            String name = parser.currentName();
            parser.nextToken();
            Object value = value();
            if (name.equals(MERGE)) {
                merge(value, merged);
            } else {
                map.put(name, value);
            }
        }
        merged.forEach(map::putIfAbsent);
        return map;
    }

    private void merge(@Nullable Object value, Map<String, @Nullable Object> into) throws Malformed {
        List<?> all = value instanceof List<?> list ? list : value == null ? List.of() : List.of(value);
        for (Object each : all) {
            if (!(each instanceof Map<?, ?> map)) {
                throw malformed("the value of the merge key << is not a mapping; use the alias of a mapping");
            }
            map.forEach((name, merged) -> into.putIfAbsent(String.valueOf(name), merged));
        }
    }
}

package org.pgregent.config.schema;

import static org.pgregent.config.schema.Problem.Severity.ERROR;
import static org.pgregent.config.schema.Problem.Severity.HINT;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.pgregent.core.model.Conversions;
import org.pgregent.core.model.CrossSite;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.NumberKey;

/** Validates a configuration against the schema: key names, types, ranges and unsupported features. */
public final class SchemaCheck {

    /** The keys whose invalid value is replaced by the default with only a warning, as in Patroni. */
    private static final Set<String> WITH_DEFAULT = Set.of("restapi.server_tokens");

    private static final String BOOTSTRAP_DCS_PREFIX = "bootstrap.dcs.";

    private final Schema schema;
    private final Document document;
    private final Set<String> foreign;
    private final List<Problem> problems = new ArrayList<>();

    private SchemaCheck(Schema schema, Document document, Set<String> foreign) {
        this.schema = schema;
        this.document = document;
        this.foreign = foreign;
    }

    /** Validates a local configuration, except the {@code foreign} top-level sections, such as those of plug-ins. */
    public static List<Problem> of(Document document, Set<String> foreign) {
        return new SchemaCheck(Schema.local(), document, foreign).run();
    }

    public static List<Problem> ofDynamic(Map<String, Object> document) {
        return new SchemaCheck(Schema.dynamic(), Document.of(document, ""), Set.of()).run();
    }

    /** Returns a problem for each unknown key in the dynamic configuration. Invalid values are not included. */
    public static List<Problem> ignoredInDynamic(Map<String, Object> document) {
        return ofDynamic(document).stream()
                .filter(problem -> !problem.path().isEmpty())
                .filter(problem -> !Schema.dynamic().knows(problem.path()))
                .toList();
    }

    /** Reports nofailover set with failover_priority, and nosync with sync_priority. Not checked at startup. */
    public static List<Problem> redundantTags(Document document) {
        return Stream.of(List.of("nofailover", "failover_priority"), List.of("nosync", "sync_priority"))
                .filter(both -> both.stream()
                        .allMatch(tag -> document.at(List.of("tags", tag)).isPresent()))
                .map(both -> new Problem(
                        ERROR,
                        "tags",
                        "tags Multiple of ('" + String.join("', '", both) + "') provided: remove one of them"))
                .toList();
    }

    /**
     * Returns an error if bootstrap.dcs has an unsupported value of synchronous_cross_site. At startup, the same
     * problem is reported only as a hint, because an existing cluster ignores bootstrap.dcs.
     */
    public static Optional<Problem> crossSite(Document document) {
        DynamicConfig bootstrap = new DynamicConfig(new DynamicConfig(document.values()).section("bootstrap"));
        return CrossSite.unsupportedIn(new DynamicConfig(bootstrap.section("dcs")))
                .map(found -> new Problem(
                        ERROR, BOOTSTRAP_DCS_PREFIX + CrossSite.KEY, BOOTSTRAP_DCS_PREFIX + found.problemAndRemedy()));
    }

    private List<Problem> run() {
        walk(document.values(), "");
        checkRequired();
        checkTagConflict("nofailover", "failover_priority");
        checkTagConflict("nosync", "sync_priority");

        return List.copyOf(problems);
    }

    private void walk(Map<String, Object> map, String at) {
        map.forEach((name, value) -> {
            String path = at.isEmpty() ? name : at + "." + name;
            boolean foreignSection = at.isEmpty() && foreign.contains(name);
            if (value == null || foreignSection) {
                return;
            }
            Optional<Key> key = schema.find(path);
            if (key.isPresent() && key.get().kind() != Kind.SECTION) {
                check(key.get(), path, value);
            } else if (!schema.isSection(path)) {
                reportUnknown(path, value);
            } else if (value instanceof Map<?, ?> below) {
                key.ifPresent(section -> checkSupported(section, path, value));
                walk(Document.strings(below), path);
            } else {
                reportInvalid(path, value, "is not " + Kind.SECTION.patroniName(), Kind.SECTION.remedy());
            }
        });
    }

    private void reportUnknown(String path, Object value) {
        boolean isTag = path.startsWith("tags.");
        // Do not report custom bootstrap or replica creation methods: users choose the names of those sections.
        boolean method = value instanceof Map<?, ?> map
                && (map.containsKey("command") || isNamedAsMethod(path.substring(path.lastIndexOf('.') + 1)))
                && (path.startsWith("bootstrap.") || path.startsWith("postgresql."));
        String localPath = path.startsWith(BOOTSTRAP_DCS_PREFIX) ? path.substring(BOOTSTRAP_DCS_PREFIX.length()) : path;
        if (isDynamic(path) && Schema.local().knows(localPath)) {
            problems.add(Problem.of(
                    HINT,
                    path,
                    value,
                    "is a local setting and is ignored in the dynamic configuration",
                    "set " + localPath + " in the configuration file of each node"));
        } else if (!isTag && !method) {
            String nearest = schema.nearest(path)
                    .map(known -> "did you mean " + known + "?")
                    .orElse("see the configuration reference");
            problems.add(new Problem(HINT, path, path + " is not a known key and is ignored: " + nearest));
        }
    }

    private boolean isNamedAsMethod(String name) {
        Set<Object> named = new HashSet<>();
        document.at(List.of("bootstrap", "method")).ifPresent(named::add);
        for (String key : List.of("create_replica_methods", "create_replica_method")) {
            for (List<String> path :
                    List.of(List.of("postgresql", key), List.of("bootstrap", "dcs", "postgresql", key))) {
                document.at(path).filter(List.class::isInstance).ifPresent(list -> named.addAll((List<?>) list));
            }
        }
        return named.contains(name);
    }

    private void check(Key key, String path, Object value) {
        if (!path.equals(key.path())) {
            // The path is an entry of a mapping with arbitrary names, so there is nothing to check.
            return;
        }
        boolean list = value instanceof List;
        boolean map = value instanceof Map;
        boolean fits =
                switch (key.kind()) {
                    case TEXT -> !list && !map;
                    case WHOLE -> !list && !map && key.integer(value).isPresent();
                    case REAL -> isReal(value);
                    case FLAG -> Conversions.bool(value).isPresent();
                    case LIST -> list;
                    case TEXTS -> !map;
                    case MAP -> map;
                    case OPTIONS -> list || map;
                    case SECTION, ANY -> true;
                };
        boolean empty = String.valueOf(value).isBlank();
        if (!fits && !empty) {
            reportInvalid(
                    path,
                    value,
                    "is not " + key.kind().patroniName() + range(key),
                    key.kind().remedy());
        } else if (!key.choices().isEmpty()
                && !empty
                && key.choices().stream().noneMatch(choice -> choice.equalsIgnoreCase(String.valueOf(value)))) {
            reportInvalid(path, value, "is not one of " + String.join(", ", key.choices()), "use one of these values");
        } else {
            checkSupported(key, path, value);
        }
    }

    private static boolean isReal(Object value) {
        try {
            return Double.isFinite(Double.parseDouble(String.valueOf(value)));
        } catch (NumberFormatException notANumber) {
            return false;
        }
    }

    private static String range(Key key) {
        boolean hasMin = key.min() != Long.MIN_VALUE && key.min() != Integer.MIN_VALUE;
        boolean hasMax = key.max() < NumberKey.MAX_SECONDS;
        return key.kind() != Kind.WHOLE
                ? ""
                : hasMin && hasMax
                        ? " from " + key.min() + " to " + key.max()
                        : hasMin ? " of at least " + key.min() : hasMax ? " of at most " + key.max() : "";
    }

    /**
     * Records an invalid value. In the dynamic configuration it is only a warning, because the default is used instead.
     */
    private void reportInvalid(String path, Object value, String reason, String remedy) {
        Problem.Severity severity = isDynamic(path) || WITH_DEFAULT.contains(path) ? HINT : ERROR;
        problems.add(Problem.of(severity, path, value, reason, remedy));
    }

    private boolean isDynamic(String path) {
        return schema == Schema.dynamic() || path.startsWith(BOOTSTRAP_DCS_PREFIX);
    }

    private void checkSupported(Key key, String path, Object value) {
        String text = String.valueOf(value).toLowerCase(Locale.ROOT);
        boolean emptyMap = value instanceof Map<?, ?> map && map.isEmpty();
        boolean emptyList = value instanceof List<?> list && list.isEmpty();
        boolean off = key.kind() != Kind.WHOLE && Conversions.bool(text).equals(Optional.of(false));
        boolean unset = text.isBlank() || emptyMap || emptyList || text.equalsIgnoreCase(key.defaultValue()) || off;
        switch (key.use()) {
            case USED -> {}

            case NONE -> {
                if (!unset) {
                    problems.add(Problem.of(HINT, path, value, "has no effect", key.note()));
                }
            }
            case REFUSED -> {
                if (key.refusedValues().isEmpty() ? !unset : key.refusedValues().contains(text)) {
                    reportInvalid(path, value, "is not supported yet", key.note());
                }
            }
        }
    }

    private void checkRequired() {
        for (Key key : schema.keys()) {
            if (key.required() && document.at(List.of(key.path().split("\\."))).isEmpty()) {
                problems.add(Problem.missing(key.path(), key.description()));
            }
        }
    }

    /** Warns if a boolean tag contradicts its priority tag. The boolean tag takes precedence. */
    private void checkTagConflict(String flag, String priority) {
        Optional<Object> flagValue = document.at(List.of("tags", flag));
        Optional<Object> number = document.at(List.of("tags", priority));
        Optional<Boolean> never = flagValue.flatMap(Conversions::bool);
        Optional<Boolean> neverByNumber =
                number.flatMap(value -> Conversions.integer(value, "")).map(n -> n <= 0);
        if (never.isPresent() && neverByNumber.isPresent() && !never.equals(neverByNumber)) {
            problems.add(new Problem(
                    HINT,
                    "tags." + flag,
                    "Conflicting configuration between %s: %s and %s: %s. Defaulting to %s: %s"
                            .formatted(
                                    flag,
                                    pythonStyle(flagValue.get()),
                                    priority,
                                    number.get(),
                                    flag,
                                    pythonStyle(flagValue.get()))));
        }
    }

    /** Formats booleans as Python does, because alerts may match on Patroni's log line. */
    private static Object pythonStyle(Object value) {
        return value instanceof Boolean flag ? (flag ? "True" : "False") : value;
    }
}

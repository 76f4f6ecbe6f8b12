package org.pgregent.config.schema;

public enum Kind {
    TEXT("string", "a string", "use a single value, not a list or mapping"),
    WHOLE("integer", "an integer", "use a numeric value"),
    REAL("number", "a number", "use a numeric value"),
    FLAG("boolean", "a boolean", "use true or false"),
    LIST("list", "a list", "put each item on its own line, after a dash"),
    TEXTS("list", "a list", "use a YAML list or a comma-separated string"),
    MAP("mapping", "a dictionary", "put its keys on indented lines below it"),
    /** Command-line options of a program, given as a list or a mapping. */
    OPTIONS("list", "a list", "put each option on its own line, after a dash"),
    /** A mapping for which the schema defines some or all of the keys. */
    SECTION("mapping", "a dictionary", "put its keys on indented lines below it"),
    ANY("value", "a value", "");

    private final String displayName;
    private final String patroniName;
    private final String remedy;

    Kind(String displayName, String patroniName, String remedy) {
        this.displayName = displayName;
        this.patroniName = patroniName;
        this.remedy = remedy;
    }

    /** Returns the type name shown in the configuration reference. */
    public String displayName() {
        return displayName;
    }

    /** Returns the type name for Patroni's error text "KEY is not a string", which scripts may match. */
    public String patroniName() {
        return patroniName;
    }

    public String remedy() {
        return remedy;
    }
}

package org.pgregent.soak;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.pgregent.soak.fault.Fault;
import org.pgregent.soak.operation.OperationType;

/**
 * An operation, a fault, or a fault during an operation.
 *
 * @param variant the seed of the step's own choices
 */
record Step(Optional<OperationType> operation, Optional<Fault> fault, int variant) {
    static final int VARIANT_MAX = 999;

    private static final Pattern FORM = Pattern.compile("([a-z-]+)(?:\\+([a-z-]+))?(?::(\\d{1,9}))?");

    /** Parses the format of {@link #toString}. {@code variant} is the default for a text without a ":number" suffix. */
    static Step parse(String text, int variant) {
        Matcher parts = FORM.matcher(text);
        if (parts.matches()) {
            boolean isPair = parts.group(2) != null;
            Optional<OperationType> operation = named(OperationType.values(), parts.group(1));
            Optional<Fault> fault = named(Fault.values(), parts.group(isPair ? 2 : 1));
            boolean isKnown =
                    isPair ? operation.isPresent() && fault.isPresent() : operation.isPresent() || fault.isPresent();
            if (isKnown) {
                return new Step(operation, fault, parts.group(3) == null ? variant : Integer.parseInt(parts.group(3)));
            }
        }
        throw new IllegalArgumentException(
                "'" + text + "' is not OPERATION, FAULT or OPERATION+FAULT; --help lists them");
    }

    private static <T extends Enum<T>> Optional<T> named(T[] constants, String name) {
        return Stream.of(constants).filter(each -> label(each).equals(name)).findFirst();
    }

    static String label(Enum<?> constant) {
        return constant.name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    @Override
    public String toString() {
        List<String> names = new ArrayList<>();
        operation.map(Step::label).ifPresent(names::add);
        fault.map(Step::label).ifPresent(names::add);
        return String.join("+", names) + ":" + variant;
    }
}

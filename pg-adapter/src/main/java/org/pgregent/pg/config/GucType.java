package org.pgregent.pg.config;

import java.math.BigDecimal;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.stream.Stream;
import org.pgregent.core.model.Conversions;

/** A parameter's type and unit as in pg_settings, used to compare values such as 128MB, 131072kB and 16384 pages. */
public record GucType(String vartype, String unit) {

    /** Size and time units, each in descending order. One list suffices, because a size never converts to a time. */
    private static final List<String> UNITS = List.of("TB", "GB", "MB", "kB", "B", "d", "h", "min", "s", "ms", "us");

    public boolean isSame(String one, String other) {
        return plain(one).equals(plain(other));
    }

    private String plain(String value) {
        return switch (vartype) {
            case "bool" -> bool(value).orElse(value);
            case "integer" ->
                Conversions.integer(value, unit).map(String::valueOf).orElse(value);
            case "real" ->
                Conversions.decimal(value, unit)
                        .map(number -> number.stripTrailingZeros().toPlainString())
                        .orElse(value);
            // Enum parameters that used to be booleans still accept the boolean spellings.
            case "enum" -> Conversions.bool(value).map(GucType::onOrOff).orElse(value.toLowerCase(Locale.ROOT));
            default -> value;
        };
    }

    public String human(String value) {
        if (vartype.equals("bool")) {
            return bool(value).orElse(value);
        }
        Optional<BigDecimal> number =
                switch (vartype) {
                    case "integer" -> Conversions.integer(value, unit).map(BigDecimal::valueOf);
                    case "real" -> Conversions.decimal(value, unit);
                    default -> Optional.empty();
                };
        if (unit.isEmpty() || number.isEmpty()) {
            return value;
        }
        return number.get().signum() > 0
                ? withUnit(number.get()).orElse(value)
                : number.get().stripTrailingZeros().toPlainString();
    }

    private Optional<String> withUnit(BigDecimal number) {
        for (String name : UNITS) {
            Optional<BigDecimal> size = Conversions.decimal("1" + name, unit).filter(one -> one.signum() > 0);
            if (size.isPresent() && number.remainder(size.get()).signum() == 0) {
                return Optional.of(number.divideToIntegralValue(size.get()).toBigInteger() + name);
            }
        }
        return Optional.empty();
    }

    /** Parses a boolean like PostgreSQL, which accepts any unambiguous prefix of on, off, true, false, yes or no. */
    private static Optional<String> bool(String value) {
        String lowerCase = value.toLowerCase(Locale.ROOT);
        if (lowerCase.isEmpty() || lowerCase.equals("o")) {
            return Optional.empty();
        }
        if (Stream.of("on", "true", "yes", "1").anyMatch(yes -> yes.startsWith(lowerCase))) {
            return Optional.of("on");
        }
        return Stream.of("off", "false", "no", "0").anyMatch(no -> no.startsWith(lowerCase))
                ? Optional.of("off")
                : Optional.empty();
    }

    private static String onOrOff(boolean flag) {
        return flag ? "on" : "off";
    }
}

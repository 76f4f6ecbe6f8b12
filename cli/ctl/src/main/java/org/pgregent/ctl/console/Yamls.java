package org.pgregent.ctl.console;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.pgregent.ctl.console.SqlValue.DateTimeValue;
import org.yaml.snakeyaml.DumperOptions;
import org.yaml.snakeyaml.DumperOptions.FlowStyle;
import org.yaml.snakeyaml.DumperOptions.ScalarStyle;
import org.yaml.snakeyaml.Yaml;
import org.yaml.snakeyaml.nodes.Tag;
import org.yaml.snakeyaml.representer.Representer;

/** Writes YAML as patronictl does: keys are sorted, and strings are quoted only where necessary. */
public final class Yamls {

    private Yamls() {}

    /** Returns YAML in block style, with a trailing line break. */
    public static String block(Object value) {
        return dump(value, FlowStyle.BLOCK);
    }

    /** Returns YAML in flow style, on one line and without a trailing line break. */
    static String flow(Object value) {
        return dump(value, FlowStyle.FLOW).stripTrailing();
    }

    private static String dump(Object value, FlowStyle style) {
        DumperOptions options = new DumperOptions();
        options.setDefaultFlowStyle(style);
        options.setWidth(Integer.MAX_VALUE);
        return new Yaml(new ScalarRepresenter(options), options).dump(sorted(value));
    }

    /** Writes multi-line strings in single quotes instead of block style, and dates as YAML timestamps. */
    private static final class ScalarRepresenter extends Representer {
        ScalarRepresenter(DumperOptions options) {
            super(options);
            representers.put(
                    String.class,
                    text -> representScalar(
                            Tag.STR,
                            text.toString(),
                            text.toString().indexOf('\n') < 0 ? ScalarStyle.PLAIN : ScalarStyle.SINGLE_QUOTED));
            representers.put(
                    DateTimeValue.class,
                    moment -> representScalar(Tag.TIMESTAMP, ((DateTimeValue) moment).text(), ScalarStyle.PLAIN));
        }
    }

    private static Object sorted(Object value) {
        if (value instanceof Map<?, ?> map) {
            Map<String, Object> copy = new TreeMap<>();
            map.forEach((key, below) -> copy.put(String.valueOf(key), sorted(below)));
            return copy;
        }
        if (value instanceof List<?> list) {
            List<Object> copy = new ArrayList<>();
            list.forEach(item -> copy.add(sorted(item)));
            return copy;
        }
        return value;
    }
}

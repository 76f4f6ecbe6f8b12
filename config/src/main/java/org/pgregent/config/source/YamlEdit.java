package org.pgregent.config.source;

import java.io.StringReader;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.cluster.Json;
import org.yaml.snakeyaml.Yaml;
import org.yaml.snakeyaml.nodes.MappingNode;
import org.yaml.snakeyaml.nodes.Node;
import org.yaml.snakeyaml.nodes.NodeTuple;
import org.yaml.snakeyaml.nodes.ScalarNode;

/** Changes single values in the text of a valid YAML file, and keeps its comments and its layout. */
public final class YamlEdit {

    private YamlEdit() {}

    /** Replaces the scalar at the path with a string or a number. The text is unchanged if it has no such scalar. */
    public static String replace(String text, List<String> path, Object value) {
        Optional<Node> node = Optional.ofNullable(new Yaml().compose(new StringReader(text)));
        for (String key : path) {
            node = node.flatMap(parent -> child(parent, key));
        }
        if (node.isEmpty() || !(node.get() instanceof ScalarNode scalar)) {
            return text;
        }
        int start = text.offsetByCodePoints(0, scalar.getStartMark().getIndex());
        int end = text.offsetByCodePoints(0, scalar.getEndMark().getIndex());
        return text.substring(0, start) + Json.spaced(value) + text.substring(end);
    }

    /** Returns the value of a key in a YAML mapping. If the key occurs more than once, the last value is returned. */
    private static Optional<Node> child(Node parent, String key) {
        if (!(parent instanceof MappingNode mapping)) {
            return Optional.empty();
        }
        Optional<Node> last = Optional.empty();
        for (NodeTuple entry : mapping.getValue()) {
            if (entry.getKeyNode() instanceof ScalarNode name && name.getValue().equals(key)) {
                last = Optional.of(entry.getValueNode());
            }
        }
        return last;
    }
}

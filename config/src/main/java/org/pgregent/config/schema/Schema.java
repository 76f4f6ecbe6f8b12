package org.pgregent.config.schema;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;

/** The definitions of all configuration keys, in the order of the generated reference. */
public final class Schema {

    private static final Schema DYNAMIC = new Schema(DynamicKeys.ALL);
    private static final Schema LOCAL =
            new Schema(Stream.of(GlobalKeys.ALL, PostgresKeys.ALL, RestKeys.ALL, DcsKeys.ALL, DynamicKeys.ofBootstrap())
                    .flatMap(List::stream)
                    .toList());

    private final Map<String, Key> keys = new LinkedHashMap<>();
    private final List<Key> all;
    private final TreeSet<String> sections = new TreeSet<>();
    private final Set<String> aboveSecrets = new HashSet<>();
    private final Set<String> parentsOfSecrets = new HashSet<>();

    private Schema(List<Key> all) {
        this.all = List.copyOf(all);
        for (Key key : all) {
            if (keys.put(key.path(), key) != null) {
                throw new IllegalStateException("duplicate key in the schema: " + key.path());
            }
            for (int dot = key.path().indexOf('.'); dot >= 0; dot = key.path().indexOf('.', dot + 1)) {
                sections.add(key.path().substring(0, dot));
                if (key.secret()) {
                    aboveSecrets.add(key.path().substring(0, dot));
                }
            }
            if (key.secret() && key.path().indexOf('.') > 0) {
                parentsOfSecrets.add(key.path().substring(0, key.path().lastIndexOf('.')));
            }
        }
    }

    public static Schema local() {
        return LOCAL;
    }

    public static Schema dynamic() {
        return DYNAMIC;
    }

    public List<Key> keys() {
        return all;
    }

    /** Returns the key for a path that is hard-coded in the caller. A missing key is a programming error. */
    public Key key(String path) {
        return find(path).orElseThrow(() -> new IllegalArgumentException("key is not in the schema: " + path));
    }

    /** Returns whether the schema has a key with exactly this path. */
    public boolean describes(String path) {
        return keys.containsKey(path);
    }

    /** Returns whether the path is a key, a section, or inside a free-form key such as postgresql.parameters. */
    public boolean knows(String path) {
        return find(path).isPresent() || isSection(path);
    }

    public boolean isSection(String path) {
        return sections.contains(path)
                || find(path).map(key -> key.kind() == Kind.SECTION).orElse(false);
    }

    /**
     * Returns whether the section has a secret key at any depth. A scalar given for such a section may be a misplaced
     * secret.
     */
    boolean hasSecretsBelow(String path) {
        return aboveSecrets.contains(path);
    }

    boolean hasSecretsIn(String section) {
        return parentsOfSecrets.contains(section);
    }

    /** Returns the key with this path, or else its free-form parent, such as {@code postgresql.parameters}. */
    public Optional<Key> find(String path) {
        Key exact = keys.get(path);
        if (exact != null) {
            return Optional.of(exact);
        }
        for (int dot = path.lastIndexOf('.'); dot > 0; dot = path.lastIndexOf('.', dot - 1)) {
            Key above = keys.get(path.substring(0, dot));
            if (above != null && above.kind() != Kind.SECTION) {
                return Optional.of(above);
            }
        }
        return Optional.empty();
    }

    /**
     * Suggests a known path for a mistyped one: a similar name in the same section, or the same name in another
     * section.
     */
    Optional<String> nearest(String path) {
        int dot = path.lastIndexOf('.');
        String parent = dot < 0 ? "" : path.substring(0, dot + 1);
        String name = path.substring(dot + 1);
        List<String> siblings = new ArrayList<>();
        for (String known :
                Stream.concat(keys.keySet().stream(), sections.stream()).toList()) {
            if (known.startsWith(parent)
                    && known.indexOf('.', parent.length()) < 0
                    && distance(name, known.substring(parent.length())) <= Math.max(1, name.length() / 3)) {
                siblings.add(known);
            }
        }
        Optional<String> similar = siblings.stream()
                .min(Comparator.comparingInt(known -> distance(name, known.substring(parent.length()))));
        return similar.or(() -> keys.keySet().stream()
                .filter(known -> known.endsWith("." + name) || known.equals(name))
                .min(Comparator.comparingInt(String::length)));
    }

    public static int distance(String one, String other) {
        int[] row = new int[other.length() + 1];
        for (int j = 0; j <= other.length(); j++) {
            row[j] = j;
        }
        for (int i = 1; i <= one.length(); i++) {
            int diagonal = row[0];
            row[0] = i;
            for (int j = 1; j <= other.length(); j++) {
                int changed = diagonal + (one.charAt(i - 1) == other.charAt(j - 1) ? 0 : 1);
                diagonal = row[j];
                row[j] = Math.min(changed, 1 + Math.min(row[j], row[j - 1]));
            }
        }
        return row[other.length()];
    }
}

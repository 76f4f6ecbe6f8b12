package org.pgregent.core.model;

public record NodeName(String value) implements Comparable<NodeName> {

    public NodeName {
        if (!isValid(value)) {
            throw new IllegalArgumentException(
                    "a node name must not be empty or contain '/' or a control character, but is '" + value + "'");
        }
    }

    /**
     * Whether the text is a valid node name. A slash is forbidden because the name is one segment of a DCS path, and
     * control characters because the name is written to postgresql.conf.
     */
    public static boolean isValid(String text) {
        for (int i = 0; i < text.length(); i++) {
            if (text.charAt(i) == '/' || Character.isISOControl(text.charAt(i))) {
                return false;
            }
        }
        return !text.isEmpty();
    }

    /**
     * Turns any non-empty text, such as the address of a server outside the cluster, into a valid name by replacing the
     * forbidden characters.
     */
    public static NodeName describing(String text) {
        return new NodeName(text.replaceAll("[/\\p{Cc}]", "_"));
    }

    /** Returns this node's replication slot name. PostgreSQL allows up to 63 of the characters a-z, 0-9 and _. */
    public String slotName() {
        StringBuilder slot = new StringBuilder();
        for (char c : value.toLowerCase(java.util.Locale.ROOT).toCharArray()) {
            boolean isLetter = c >= 'a' && c <= 'z';
            boolean isDigit = c >= '0' && c <= '9';
            if (isLetter || isDigit || c == '_') {
                slot.append(c);
            } else if (c == '-' || c == '.') {
                slot.append('_');
            } else {
                slot.append(String.format("u%04d", (int) c));
            }
        }
        return slot.length() > 63 ? slot.substring(0, 63) : slot.toString();
    }

    @Override
    public int compareTo(NodeName other) {
        return value.compareTo(other.value);
    }

    @Override
    public String toString() {
        return value;
    }
}

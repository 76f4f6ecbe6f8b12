package org.pgregent.pg.process;

import java.util.ArrayList;
import java.util.List;

/** Splits a command line into arguments by POSIX shell quoting rules. It performs no expansion or redirection. */
final class ShellWords {

    private final String text;
    private final List<String> words = new ArrayList<>();
    private final StringBuilder word = new StringBuilder();
    private boolean inWord;

    private ShellWords(String text) {
        this.text = text;
    }

    static List<String> split(String text) {
        return new ShellWords(text).split();
    }

    private List<String> split() {
        for (int at = 0; at < text.length(); at++) {
            char c = text.charAt(at);
            if (Character.isWhitespace(c)) {
                endWord();
            } else {
                inWord = true;
                at = take(c, at);
            }
        }
        endWord();
        return List.copyOf(words);
    }

    /** Consumes one character, escape sequence or quoted string, and returns the index of its last character. */
    private int take(char c, int at) {
        if (c == '\'') {
            int end = text.indexOf('\'', at + 1);
            require(end > 0, "a single quote is not closed");
            word.append(text, at + 1, end);
            return end;
        } else if (c == '"') {
            return takeQuoted(at + 1);
        } else if (c == '\\') {
            require(at + 1 < text.length(), "there is a trailing backslash");
            word.append(text.charAt(at + 1));
            return at + 1;
        }
        word.append(c);
        return at;
    }

    /** Consumes a double-quoted string, in which a backslash escapes only a double quote or another backslash. */
    private int takeQuoted(int start) {
        for (int at = start; at < text.length(); at++) {
            char c = text.charAt(at);
            if (c == '"') {
                return at;
            }
            if (c == '\\' && at + 1 < text.length() && "\"\\".indexOf(text.charAt(at + 1)) >= 0) {
                at++;
            }
            word.append(text.charAt(at));
        }
        throw new IllegalArgumentException("a double quote is not closed in: " + text);
    }

    private void endWord() {
        if (inWord) {
            words.add(word.toString());
            word.setLength(0);
            inWord = false;
        }
    }

    private void require(boolean condition, String what) {
        if (!condition) {
            throw new IllegalArgumentException(what + " in: " + text);
        }
    }
}

package org.pgregent.config;

import java.security.NoSuchAlgorithmException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;

/**
 * Selects JDK cipher suites with an OpenSSL cipher list: {@code !} excludes suites permanently, {@code -} removes them
 * until they are added again, and {@code A+B} requires both. As in OpenSSL, TLS 1.3 is not affected.
 */
public final class Ciphers {

    /** The OpenSSL groups that select every default JDK suite, since all of these authenticate and encrypt. */
    private static final Set<String> ALL = Set.of("ALL", "DEFAULT", "HIGH", "TLSV1.2");

    /** A cipher suite. {@code traits} holds its OpenSSL name and groups, in upper case. */
    private record Suite(String jdkName, Set<String> traits) {}

    private Ciphers() {}

    /** Returns the selected suites in order of preference, or an empty list if no suite older than TLS 1.3 matches. */
    public static List<String> select(String text) {
        List<String> offered = offered();
        List<Suite> older = offered.stream()
                .filter(name -> name.contains("_WITH_"))
                .map(Ciphers::suite)
                .toList();
        List<Suite> chosen = new ArrayList<>();
        Set<Suite> banned = new HashSet<>();
        for (String token : text.toUpperCase(Locale.ROOT).split("[:, ;]+")) {
            char first = token.isEmpty() ? '@' : token.charAt(0);
            if (first == '@') {
                // Ignore @STRENGTH and @SECLEVEL; the JDK applies its own order and security level.
                continue;
            }
            boolean marked = first == '!' || first == '-' || first == '+';
            List<Suite> matching = older.stream()
                    .filter(suite -> matches(suite, marked ? token.substring(1) : token))
                    .toList();
            switch (first) {
                case '!' -> {
                    banned.addAll(matching);
                    chosen.removeAll(matching);
                }
                case '-' -> chosen.removeAll(matching);
                case '+' -> {
                    List<Suite> last =
                            chosen.stream().filter(matching::contains).toList();
                    chosen.removeAll(last);
                    chosen.addAll(last);
                }
                default ->
                    matching.stream()
                            .filter(suite -> !banned.contains(suite) && !chosen.contains(suite))
                            .forEach(chosen::add);
            }
        }
        return chosen.isEmpty()
                ? List.of()
                : Stream.concat(
                                offered.stream().filter(name -> !name.contains("_WITH_")),
                                chosen.stream().map(Suite::jdkName))
                        .toList();
    }

    private static List<String> offered() {
        try {
            return List.of(SSLContext.getDefault().getDefaultSSLParameters().getCipherSuites());
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("this JVM has no default TLS context", e);
        }
    }

    private static boolean matches(Suite suite, String token) {
        return ALL.contains(token) || Stream.of(token.split("\\+")).allMatch(suite.traits()::contains);
    }

    /**
     * Derives the OpenSSL name and groups: {@code TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384} becomes {@code
     * ECDHE-RSA-AES256-GCM-SHA384}.
     */
    private static Suite suite(String jdkName) {
        String[] halves = jdkName.substring("TLS_".length()).split("_WITH_");
        String exchange = halves[0];
        String cipher = halves[1]
                .replace("AES_", "AES")
                .replace("_CBC", "")
                .replace("POLY1305_SHA256", "POLY1305")
                .replace('_', '-');
        Set<String> traits = new HashSet<>(Set.of(jdkName));
        traits.add((exchange.equals("RSA") ? "" : exchange.replace('_', '-') + "-") + cipher);
        traits.addAll(List.of(cipher.split("-")));
        if (cipher.contains("GCM")) {
            traits.add("AESGCM");
        }
        if (cipher.startsWith("AES")) {
            traits.add("AES");
        }
        if (cipher.endsWith("-SHA")) {
            traits.add("SHA1");
        }
        if (exchange.startsWith("ECDHE")) {
            traits.addAll(Set.of("ECDHE", "KECDHE", "EECDH", "KEECDH"));
        } else if (exchange.startsWith("DHE")) {
            traits.addAll(Set.of("DHE", "KDHE", "EDH", "KEDH", "DH"));
        } else if (exchange.equals("RSA")) {
            traits.addAll(Set.of("KRSA", "RSA"));
        }
        traits.addAll(exchange.endsWith("ECDSA") ? Set.of("ECDSA", "AECDSA") : Set.of("ARSA", "RSA"));
        return new Suite(jdkName, Set.copyOf(traits));
    }
}

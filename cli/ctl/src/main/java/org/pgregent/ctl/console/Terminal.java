package org.pgregent.ctl.console;

import java.io.BufferedReader;
import java.io.Console;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.OutputStreamWriter;
import java.io.PrintStream;
import java.io.PrintWriter;
import java.io.Reader;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.time.Clock;
import java.time.Duration;
import java.time.LocalDateTime;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.host.Deadline;
import org.pgregent.host.Signals;

/** The standard input, output and error of a command, with prompts. Not thread-safe. */
public final class Terminal {

    private static final DateTimeFormatter SECONDS = DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm:ss", Locale.ROOT);
    private static final DateTimeFormatter FINE = DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm:ss.SSSSS", Locale.ROOT);

    private static final Pattern CONTROL = Pattern.compile("(?!\\e\\[(0|3[123])m|\\r\\n)[\\p{Cc}&&[^\\n\\t]]");

    private final BufferedReader in;
    private final PrintStream out;
    private final PrintStream err;
    private final boolean interactive;
    private final Clock clock;

    /** Installs the Ctrl-C handler. That takes time, so it is deferred until the first prompt or sleep. */
    private Runnable beforeWaiting = () -> {};

    /** @param interactive whether the output is an interactive terminal, which allows colors and clearing the screen */
    public Terminal(Reader in, PrintStream out, PrintStream err, boolean interactive, Clock clock) {
        this.in = new BufferedReader(in);
        this.out = out;
        this.err = err;
        this.interactive = interactive;
        this.clock = clock;
    }

    public static Terminal ofProcess() {
        Terminal terminal = new Terminal(
                new InputStreamReader(System.in, Charset.defaultCharset()),
                new PrintStream(System.out, true, StandardCharsets.UTF_8),
                new PrintStream(System.err, true, StandardCharsets.UTF_8),
                isTerminal(),
                Clock.system(ZoneId.systemDefault()));
        terminal.beforeWaiting = () -> Signals.handle("INT", name -> {
            terminal.printError(new CtlException.Aborted().getMessage());
            // Unlike halt(), exit() restores the terminal echo that a password prompt has turned off.
            System.exit(1);
        });
        return terminal;
    }

    private void installCtrlCHandler() {
        beforeWaiting.run();
        beforeWaiting = () -> {};
    }

    /** Returns whether the console is a terminal. Since Java 22, System.console() is non-null for a pipe too. */
    @SuppressWarnings("SystemConsoleNull")
    public static boolean isTerminal() {
        Console console = System.console();
        if (console == null) {
            return false;
        }
        try {
            return (Boolean) Console.class.getMethod("isTerminal").invoke(console);
        } catch (ReflectiveOperationException olderJava) {
            return true;
        }
    }

    /** Returns a terminal that prints everything to standard error, so that standard output can carry JSON. */
    public Terminal onErrorStream() {
        Terminal other = new Terminal(in, err, err, interactive, clock);
        other.beforeWaiting = beforeWaiting;
        return other;
    }

    public PrintStream out() {
        return out;
    }

    public PrintStream err() {
        return err;
    }

    public static PrintWriter writer(PrintStream stream) {
        return new PrintWriter(new OutputStreamWriter(stream, StandardCharsets.UTF_8), true);
    }

    public boolean isInteractive() {
        return interactive;
    }

    Clock clock() {
        return clock;
    }

    public void println(String line) {
        out.print(harmless(line) + "\n");
        out.flush();
    }

    public void printError(String line) {
        err.print(harmless(line) + "\n");
        err.flush();
    }

    /**
     * Replaces control characters with "?", so that text from another machine cannot manipulate the terminal. Color
     * codes are kept.
     */
    public static String harmless(String text) {
        return CONTROL.matcher(text).replaceAll("?");
    }

    public String now() {
        return SECONDS.format(LocalDateTime.now(clock));
    }

    /** Prints a line prefixed with a timestamp in patronictl's format. */
    public void printTimestamped(String line) {
        println(FINE.format(LocalDateTime.now(clock)) + " " + line);
    }

    /** Prompts for a value. Empty input selects the default, or repeats the prompt if there is no default. */
    public String prompt(String question, Optional<String> defaultValue) throws CtlException {
        installCtrlCHandler();
        while (true) {
            out.print(harmless(
                    question + defaultValue.map(text -> " [" + text + "]").orElse("") + ": "));
            out.flush();
            String answer = line();
            if (!answer.isEmpty()) {
                return answer;
            }
            if (defaultValue.isPresent()) {
                return defaultValue.get();
            }
        }
    }

    public boolean confirm(String question) throws CtlException {
        installCtrlCHandler();
        while (true) {
            out.print(harmless(question) + " [y/N]: ");
            out.flush();
            switch (line().strip().toLowerCase(Locale.ROOT)) {
                case "y", "yes" -> {
                    return true;
                }
                case "", "n", "no" -> {
                    return false;
                }
                default -> println("Error: invalid input");
            }
        }
    }

    private String line() throws CtlException {
        try {
            String line = in.readLine();
            if (line == null) {
                throw new CtlException.Aborted();
            }
            return line;
        } catch (IOException e) {
            throw new CtlException("standard input cannot be read: " + e.getMessage());
        }
    }

    /** Prompts for a password, without echo if there is a terminal. */
    @SuppressWarnings("SystemConsoleNull")
    public String password(String question) throws CtlException {
        Console console = interactive ? System.console() : null;
        if (console == null) {
            return prompt(question, Optional.empty());
        }
        installCtrlCHandler();
        char[] typed = console.readPassword("%s: ", question);
        if (typed == null) {
            throw new CtlException.Aborted();
        }
        return new String(typed);
    }

    public String readRemaining() {
        return in.lines().collect(Collectors.joining("\n", "", "\n"));
    }

    public void clear() {
        if (interactive) {
            out.print("\u001b[H\u001b[2J");
            out.flush();
        }
    }

    public void sleep(Duration time) throws CtlException {
        installCtrlCHandler();
        try {
            Deadline.in(time).pause(time);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new CtlException.Aborted();
        }
    }
}

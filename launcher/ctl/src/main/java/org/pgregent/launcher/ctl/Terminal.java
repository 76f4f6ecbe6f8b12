package org.pgregent.launcher.ctl;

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
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.pgregent.launcher.run.Signals;

/** Where a command speaks with a person or a script. One thread uses it. */
final class Terminal {

    private static final DateTimeFormatter SECONDS = DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm:ss", Locale.ROOT);
    private static final DateTimeFormatter FINE = DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm:ss.SSSSS", Locale.ROOT);

    private final BufferedReader in;
    private final PrintStream out;
    private final PrintStream err;
    private final boolean live;
    private final Clock clock;

    /** Done once, before a person is first kept waiting: it takes a moment that most commands do not need to spend. */
    private Runnable beforeWaiting = () -> {};

    /** @param live a person looks at it: colours and a cleared screen are welcome */
    Terminal(Reader in, PrintStream out, PrintStream err, boolean live, Clock clock) {
        this.in = new BufferedReader(in);
        this.out = out;
        this.err = err;
        this.live = live;
        this.clock = clock;
    }

    static Terminal ofProcess() {
        Terminal terminal = new Terminal(
                new InputStreamReader(System.in, Charset.defaultCharset()),
                new PrintStream(System.out, true, StandardCharsets.UTF_8),
                new PrintStream(System.err, true, StandardCharsets.UTF_8),
                isTerminal(),
                Clock.system(ZoneId.systemDefault()));
        terminal.beforeWaiting = () -> Signals.handle("INT", name -> {
            terminal.complain(new CtlException.Aborted().getMessage());
            // In order, for a password may be in the middle of being typed:
            // then the terminal shows nothing until Java ends.
            System.exit(1);
        });
        return terminal;
    }

    private void heedCtrlC() {
        beforeWaiting.run();
        beforeWaiting = () -> {};
    }

    /** From version 22 on Java has a console for a pipe as well, and a method that tells. */
    @SuppressWarnings("SystemConsoleNull")
    private static boolean isTerminal() {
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

    PrintStream out() {
        return out;
    }

    PrintStream err() {
        return err;
    }

    /** For what wants to write itself. */
    static PrintWriter writer(PrintStream stream) {
        return new PrintWriter(new OutputStreamWriter(stream, StandardCharsets.UTF_8), true);
    }

    boolean isLive() {
        return live;
    }

    Clock clock() {
        return clock;
    }

    /** The end of a line is the same on every system. */
    void say(String line) {
        out.print(line + "\n");
        out.flush();
    }

    void complain(String line) {
        err.print(line + "\n");
        err.flush();
    }

    String now() {
        return SECONDS.format(LocalDateTime.now(clock));
    }

    /** The line with the time in front, as others print it. */
    void sayWhen(String line) {
        say(FINE.format(LocalDateTime.now(clock)) + " " + line);
    }

    /** Asks until there is an answer; an empty one takes the default. */
    String ask(String question, Optional<String> otherwise) throws CtlException {
        heedCtrlC();
        while (true) {
            out.print(question + otherwise.map(text -> " [" + text + "]").orElse("") + ": ");
            out.flush();
            String answer = line();
            if (!answer.isEmpty()) {
                return answer;
            }
            if (otherwise.isPresent()) {
                return otherwise.get();
            }
        }
    }

    boolean confirm(String question) throws CtlException {
        heedCtrlC();
        while (true) {
            out.print(question + " [y/N]: ");
            out.flush();
            switch (line().strip().toLowerCase(Locale.ROOT)) {
                case "y", "yes" -> {
                    return true;
                }
                case "", "n", "no" -> {
                    return false;
                }
                default -> say("Error: invalid input");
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
            throw new CtlException("the answer cannot be read: " + e.getMessage());
        }
    }

    /** Not shown while it is typed, where there is a terminal. */
    @SuppressWarnings("SystemConsoleNull")
    String password(String question) throws CtlException {
        Console console = live ? System.console() : null;
        if (console == null) {
            return ask(question, Optional.empty());
        }
        heedCtrlC();
        char[] typed = console.readPassword("%s: ", question);
        if (typed == null) {
            throw new CtlException.Aborted();
        }
        return new String(typed);
    }

    /** All that is left of the input. */
    String rest() {
        return in.lines().collect(Collectors.joining("\n", "", "\n"));
    }

    void clear() {
        if (live) {
            out.print("\u001b[H\u001b[2J");
            out.flush();
        }
    }

    void pause(Duration time) throws CtlException {
        heedCtrlC();
        try {
            TimeUnit.MILLISECONDS.sleep(time.toMillis());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new CtlException.Aborted();
        }
    }
}

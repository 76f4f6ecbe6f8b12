package org.pgregent.host;

import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.List;
import java.util.SimpleTimeZone;
import java.util.TimeZone;

/**
 * Builds an agent's JVM command line, with a small heap. The JVM exits at once on OutOfMemoryError, which is safe
 * because the guard process kills PostgreSQL when the lease expires.
 */
public final class Jvm {

    /** The hidden subcommand that loads the classes for the class data sharing (CDS) archive. */
    public static final String WARM_UP = "internal-warm-up";

    private static final String MAIN_CLASS = "org.pgregent.launcher.Main";

    private static final List<String> FLAGS = List.of(
            "-XX:+UseSerialGC",
            "-Xms32m",
            "-Xmn5m",
            "-Xmx96m",
            "-Xss512k",
            "-XX:TieredStopAtLevel=1",
            "-XX:-UsePerfData",
            "-XX:+ExitOnOutOfMemoryError",
            "-Dguice_custom_class_loading=CHILD");

    /**
     * Options for using a class data sharing (CDS) archive. They silence warnings about a mismatched archive, which the
     * JVM ignores, and disable archive relocation, which costs 0.2 s of CPU time per start on some JVMs.
     */
    private static final List<String> WITH_ARCHIVE = List.of(
            "-XX:+UnlockDiagnosticVMOptions", "-XX:ArchiveRelocationMode=0", "-Xlog:disable", "-Xlog:all=error:stderr");

    private Jvm() {}

    /** Sets system properties that the user has not set. Must be called before the first subprocess or DNS lookup. */
    public static void setDefaults() {
        chooseLaunchMechanism();
        TimeZone.setDefault(new UtcForPgjdbc(ZoneId.systemDefault()));
        // Netty would reserve buffers in chunks of 4 MB, but messages of the DCS are small.
        System.getProperties().putIfAbsent("io.netty.allocator.maxOrder", "4");
        // Netty would keep two threads and two buffer pools for each processor, which a small heap cannot afford.
        System.getProperties().putIfAbsent("io.netty.availableProcessors", "2");
        // During a DNS outage, keep using the last known addresses for up to a week (Java 21 and later).
        System.getProperties().putIfAbsent("sun.net.inetaddr.stale.ttl", "604800");
    }

    /**
     * pgjdbc sends the ID of the default time zone with every login, and PostgreSQL rejects the login if it does not
     * know that ID, such as US/Pacific without Debian's tzdata-legacy. java.time, and so the log, keeps the local time
     * zone.
     */
    private static final class UtcForPgjdbc extends SimpleTimeZone {

        private static final long serialVersionUID = 1L;

        private final ZoneId local;

        UtcForPgjdbc(ZoneId local) {
            // This is POSIX notation. With "UTC", Java would convert every time zone of that name to the local one.
            super(0, "UTC0");
            this.local = local;
        }

        @Override
        public ZoneId toZoneId() {
            return local;
        }
    }

    /**
     * The default mechanism runs jspawnhelper, which fails if the JRE is updated at run time. Of the others, vfork is
     * preferred, because after each fork the JVM takes a page fault on every page that it writes to.
     */
    private static void chooseLaunchMechanism() {
        String mechanism = Runtime.version().feature() <= 25 ? "VFORK" : "FORK";
        if (System.getProperties().putIfAbsent("jdk.lang.Process.launchMechanism", mechanism) != null) {
            return;
        }
        // Java 25 prints a deprecation notice when it reads the property, and the user could do nothing about it.
        PrintStream err = System.err;
        System.setErr(new PrintStream(OutputStream.nullOutputStream()));
        try {
            Class.forName("java.lang.ProcessImpl");
        } catch (ClassNotFoundException e) {
            err.println("regent: this JVM may be unable to start programs after a Java update: " + e);
        } finally {
            System.setErr(err);
        }
    }

    /** Returns the java command with its options, which must be the same when the CDS archive is created and used. */
    private static List<String> javaWithFlags() {
        List<String> command = new ArrayList<>();
        command.add(java().toString());
        command.addAll(FLAGS);
        // These flags silence the warnings about native calls and sun.misc.Unsafe. With --enable-native-access, Java 25
        // prints errors about its own CDS archive, but later versions may reject the value "allow".
        int version = Runtime.version().feature();
        if (version > 25) {
            command.add("--enable-native-access=ALL-UNNAMED");
        } else if (version >= 24) {
            command.addAll(List.of("--illegal-native-access=allow", "--sun-misc-unsafe-memory-access=allow"));
        }
        return command;
    }

    /** Returns the command that runs another main class of this program. */
    public static List<String> commandFor(Class<?> main) {
        List<String> command = javaWithFlags();
        command.addAll(List.of("-cp", ownClassPath(), main.getName()));
        return command;
    }

    public static List<String> command(String classPath, String... arguments) {
        List<String> command = javaWithFlags();
        Path archive = archiveOf(classPath);
        if (Files.isReadable(archive) && isTrusted(archive, Path.of(classPath.split(":")[0]))) {
            command.add("-XX:SharedArchiveFile=" + archive);
            command.addAll(WITH_ARCHIVE);
        }
        command.addAll(List.of("-cp", classPath, MAIN_CLASS));
        command.addAll(List.of(arguments));
        return command;
    }

    /**
     * Whether the class data archive belongs to root or to the jar's owner. The archive contains executable code, and
     * in a directory such as /tmp, anyone could put one next to the jar.
     */
    private static boolean isTrusted(Path archive, Path jar) {
        try {
            Object owner = Files.getAttribute(archive, "unix:uid", LinkOption.NOFOLLOW_LINKS);
            return owner.equals(0) || owner.equals(Files.getAttribute(jar, "unix:uid"));
        } catch (IOException gone) {
            return false;
        }
    }

    /** Returns the command that creates the jar's class data sharing (CDS) archive, which halves startup time. */
    public static List<String> archiveCommand(Path jar) {
        List<String> command = javaWithFlags();
        command.addAll(List.of(
                "-XX:ArchiveClassesAtExit=" + archiveOf(jar.toString()),
                "-Xlog:disable",
                "-cp",
                jar.toString(),
                MAIN_CLASS,
                WARM_UP));
        return command;
    }

    /** Returns the path of the class data sharing archive. Even a minor update of Java needs a new archive. */
    static Path archiveOf(String classPath) {
        return Path.of(classPath.split(":")[0] + "." + System.getProperty("java.version") + ".jsa");
    }

    /** Runs a command with this process's standard streams, forwards signals to it, and returns its exit code. */
    public static int runAsChild(List<String> command) throws IOException, InterruptedException {
        ProcessBuilder builder =
                new ProcessBuilder(command).inheritIO().directory(Path.of("/").toFile());
        ChildEnvironment.stripSecrets(builder.environment());
        Process child = builder.start();
        for (String signal : List.of("TERM", "INT", "HUP")) {
            Signals.handle(signal, name -> send(name, child.pid()));
        }
        return child.waitFor();
    }

    private static void send(String signal, long pid) {
        try {
            LocalProcesses.signal(signal, pid);
        } catch (IOException e) {
            System.err.println("SIG" + signal + " could not be forwarded to process " + pid + ": " + e.getMessage());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    public static Path java() {
        return Path.of(System.getProperty("java.home", ""), "bin", "java");
    }

    public static String ownClassPath() {
        return System.getProperty("java.class.path", "");
    }
}

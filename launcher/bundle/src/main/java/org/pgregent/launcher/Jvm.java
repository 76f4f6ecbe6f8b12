package org.pgregent.launcher;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** How a JVM for an agent is started: small, and gone at once when out of memory, for the guard knows what to do then. */
public final class Jvm {

    private static final List<String> FLAGS = List.of(
            "-XX:+UseSerialGC",
            "-Xms24m",
            "-Xmx96m",
            "-Xss512k",
            "-XX:TieredStopAtLevel=1",
            "-XX:+ExitOnOutOfMemoryError",
            "-Dguice_custom_class_loading=CHILD");

    /** From this version on Java warns of calls to C, which the word to systemd takes, unless they are allowed. */
    private static final int WARNS_OF_NATIVE_CODE = 24;

    private static final String NATIVE_CODE = "--enable-native-access=ALL-UNNAMED";

    /**
     * An archive that does not fit is no news: the JVM goes on without it. And unless told otherwise some Javas move it about in
     * memory at each start, which costs a fifth of a second of the processor.
     */
    private static final List<String> WITH_ARCHIVE = List.of(
            "-XX:+UnlockDiagnosticVMOptions", "-XX:ArchiveRelocationMode=0", "-Xlog:disable", "-Xlog:all=error:stderr");

    private Jvm() {}

    /** Sets system properties that the user has not set. Must be called before the first program is started or name is resolved. */
    static void setDefaults() {
        // By default Java starts programs through a helper in the JRE, which no longer matches after an update of the
        // JRE.
        System.getProperties().putIfAbsent("jdk.lang.Process.launchMechanism", "FORK");
        // While DNS is away, Java 21 and later then use the last known address, for up to a week.
        System.getProperties().putIfAbsent("sun.net.inetaddr.stale.ttl", "604800");
    }

    /** The archive wants the same ones when it is made and when it is used. */
    private static List<String> javaWithFlags() {
        List<String> command = new ArrayList<>();
        command.add(java().toString());
        command.addAll(FLAGS);
        if (Runtime.version().feature() >= WARNS_OF_NATIVE_CODE) {
            command.add(NATIVE_CODE);
        }
        return command;
    }

    /** @param classPath a jar, or several places */
    public static List<String> command(String classPath, String... arguments) {
        List<String> command = javaWithFlags();
        Path archive = archiveOf(classPath);
        if (Files.isReadable(archive)) {
            command.add("-XX:SharedArchiveFile=" + archive);
            command.addAll(WITH_ARCHIVE);
        }
        command.addAll(List.of("-cp", classPath, Main.class.getName()));
        command.addAll(List.of(arguments));
        return command;
    }

    /** The command that makes the archive of loaded classes for this jar, which halves the time to start. */
    public static List<String> archiveCommand(Path jar) {
        List<String> command = javaWithFlags();
        command.addAll(List.of(
                "-XX:ArchiveClassesAtExit=" + archiveOf(jar.toString()),
                "-Xlog:disable",
                "-cp",
                jar.toString(),
                Main.class.getName(),
                WarmUp.NAME));
        return command;
    }

    /** Beside the jar, with the version of Java: an archive fits one only. */
    static Path archiveOf(String classPath) {
        return Path.of(classPath.split(":")[0] + "." + Runtime.version().feature() + ".jsa");
    }

    public static Path java() {
        return Path.of(System.getProperty("java.home"), "bin", "java");
    }

    /** What this program runs from: usually one jar. */
    public static String ownClassPath() {
        return System.getProperty("java.class.path");
    }
}

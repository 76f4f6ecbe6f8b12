package org.pgregent.host;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/** Runs programs as another operating system user. Requires root. */
public final class AsUser {

    private static final long TIMEOUT_SECONDS = 60;

    private final String name;
    private final String uid;
    private final String gid;
    private final String home;

    private AsUser(String name, String uid, String gid, String home) {
        this.name = name;
        this.uid = uid;
        this.gid = gid;
        this.home = home;
    }

    public static boolean isRunningAsRoot() {
        try {
            // The account with user ID 0 may have another name.
            return Files.readAllLines(Path.of("/proc/self/status"), StandardCharsets.ISO_8859_1).stream()
                    .anyMatch(line -> line.matches("Uid:\\s+\\d+\\s+0\\s.*"));
        } catch (IOException noProcFs) {
            return "root".equals(System.getProperty("user.name"));
        }
    }

    /** Looks up a user by name. Returns empty if the user does not exist or is root. */
    public static Optional<AsUser> named(String name) throws IOException, InterruptedException {
        Result entry = execute(List.of("getent", "passwd", name), new byte[0]);
        String[] fields = entry.output().strip().split(":", -1);
        if (entry.code() != 0 || fields.length < 7 || fields[2].equals("0")) {
            return Optional.empty();
        }
        return Optional.of(new AsUser(fields[0], fields[2], fields[3], fields[5]));
    }

    public String name() {
        return name;
    }

    /** Wraps a command so that it runs as this user. The wrappers use exec, so the process ID stays the same. */
    public List<String> prefix(List<String> command) {
        List<String> all = new ArrayList<>(List.of(
                "env",
                "HOME=" + home,
                "USER=" + name,
                "LOGNAME=" + name,
                "setpriv",
                "--reuid=" + uid,
                "--regid=" + gid,
                "--init-groups",
                "--"));
        all.addAll(command);
        return all;
    }

    /** The exit code and the combined standard output and standard error of a program. */
    public record Result(int code, String output) {}

    public Result shell(String script, byte[] input, String... arguments) throws IOException, InterruptedException {
        List<String> command = new ArrayList<>(List.of("sh", "-c", script, "sh"));
        command.addAll(List.of(arguments));
        return run(command, input);
    }

    /** Runs a short command in a new session, so that it cannot use root's terminal. Ctrl-C does not reach it. */
    public Result run(List<String> command, byte[] input) throws IOException, InterruptedException {
        List<String> detached = new ArrayList<>(List.of("setsid", "--wait"));
        detached.addAll(prefix(command));
        return execute(detached, input);
    }

    public boolean can(String test, Path path) throws IOException, InterruptedException {
        return shell("test " + test + " \"$1\"", new byte[0], path.toString()).code() == 0;
    }

    private static Result execute(List<String> command, byte[] input) throws IOException, InterruptedException {
        ProcessBuilder builder = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .directory(Path.of("/").toFile());
        stripSecrets(builder.environment());
        Process process = builder.start();
        try (OutputStream in = process.getOutputStream()) {
            in.write(input);
        } catch (IOException e) {
            // The program exited before reading its input. If it failed, return its own error message instead.
            if (process.waitFor(TIMEOUT_SECONDS, TimeUnit.SECONDS) && process.exitValue() == 0) {
                throw e;
            }
        }
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        if (!process.waitFor(TIMEOUT_SECONDS, TimeUnit.SECONDS)) {
            process.destroyForcibly();
            throw new IOException(command.get(command.size() - 1) + " did not exit within " + TIMEOUT_SECONDS + " s");
        }
        return new Result(process.exitValue(), output);
    }

    /** Removes the {@code PATRONI_*} variables, which may contain passwords, from a child process's environment. */
    public static void stripSecrets(Map<String, String> environment) {
        environment.keySet().removeIf(name -> name.startsWith("PATRONI_"));
    }
}

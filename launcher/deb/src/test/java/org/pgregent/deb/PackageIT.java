package org.pgregent.deb;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeFalse;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Inspects and installs the Debian package with dpkg, and runs the packaged program. */
@Tag("packaging")
@Timeout(600)
class PackageIT {

    @TempDir
    private static Path root;

    private static Path deb;

    private record Result(int code, String text) {}

    private static Result run(String... command) throws IOException, InterruptedException {
        Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
        String text = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        return new Result(process.waitFor(), text);
    }

    @BeforeAll
    static void unpack() throws Exception {
        try (Stream<Path> built = Files.list(Path.of("target"))) {
            deb = built.filter(file -> file.toString().endsWith("_all.deb"))
                    .findFirst()
                    .orElseThrow();
        }
        assertThat(run("dpkg-deb", "-x", deb.toString(), root.toString())).isEqualTo(new Result(0, ""));
    }

    @Test
    void declaresItsNameAndDependencies() throws Exception {
        Result result = run("dpkg-deb", "-I", deb.toString());
        assertThat(result.code()).isZero();
        assertThat(result.text())
                .contains("Package: pgregent", "Architecture: all", "default-jre-headless", "postinst", "prerm");
    }

    @Test
    void containsTheJarManPageCompletionsAndUnit() throws Exception {
        for (String file : List.of(
                "usr/share/pgregent/pgregent.jar",
                "lib/systemd/system/pgregent-renew.service",
                "lib/systemd/system/pgregent-renew.timer",
                "usr/share/man/man1/regent.1",
                "etc/needrestart/conf.d/pgregent.conf",
                "usr/share/doc/pgregent/getting-started.md",
                "usr/share/bash-completion/completions/regent",
                "usr/share/bash-completion/completions/regentctl")) {
            assertThat(root.resolve(file)).isNotEmptyFile();
        }
        assertThat(root.resolve("etc/pgregent").toFile().list()).containsExactly("node.yml.sample");
        assertThat(root.resolve("lib/systemd/system/pgregent-renew.service"))
                .content()
                .contains("ProtectSystem=strict", "ReadWritePaths=/etc/pgregent");
        assertThat(root.resolve("lib/systemd/system/pgregent.service"))
                .content()
                .contains(
                        "Wants=network-online.target pgregent-renew.timer",
                        "Type=notify",
                        "ExecReload=/bin/kill -HUP $MAINPID",
                        "KillMode=process",
                        "OOMPolicy=continue",
                        "Restart=on-failure",
                        "AssertPathExistsGlob=|/etc/pgregent/*.yml",
                        "AssertPathExistsGlob=|/etc/pgregent/*.yaml");
    }

    /** Installs the package into a temporary directory with {@code dpkg --root}. */
    @Test
    void installCreatesCdsArchivesAndPurgeRemovesThem(@TempDir Path machine) throws Exception {
        assumeTrue("root".equals(System.getProperty("user.name")), "installing a package requires root");
        // The warm-up runs as another user, who must be able to read the jar.
        Files.setPosixFilePermissions(machine, PosixFilePermissions.fromString("rwxr-xr-x"));
        Path records = Files.createDirectories(machine.resolve("var/lib/dpkg"));
        Files.createDirectories(records.resolve("info"));
        Files.createDirectories(records.resolve("updates"));
        Files.createFile(records.resolve("status"));
        List<String> dpkg = List.of(
                "dpkg",
                "--root=" + machine,
                "--log=" + machine.resolve("dpkg.log"),
                "--force-script-chrootless",
                "--force-depends");

        Result installed = run(with(dpkg, "--install", deb.toString()));
        assertThat(installed.code()).as(installed.text()).isZero();
        assertThat(Files.getPosixFilePermissions(machine.resolve("etc/pgregent")))
                .isEqualTo(PosixFilePermissions.fromString("rwxr-x---"));
        assertThat(Files.getAttribute(machine.resolve("etc/pgregent"), "posix:group"))
                .hasToString("postgres");
        Path program = machine.resolve("usr/share/pgregent");
        assertThat(program).isDirectoryContaining("glob:**/pgregent.jar.[0-9]*.jsa");
        assertThat(program).isDirectoryContaining("glob:**/pgregent.jar.ctl-*.jsa");

        Result removed = run(with(dpkg, "--purge", "pgregent"));
        assertThat(removed.code()).as(removed.text()).isZero();
        assertThat(program).doesNotExist();
    }

    private static String[] with(List<String> command, String... more) {
        return Stream.concat(command.stream(), Stream.of(more)).toArray(String[]::new);
    }

    /** As PID 1 of a container, the program must reap orphaned processes and forward signals. */
    @Test
    void asPid1ItReapsOrphansAndForwardsSignals(@TempDir Path directory) throws Exception {
        String[] container = {"unshare", "--pid", "--fork", "--mount-proc"};
        Result probe = run(with(List.of(container), "true"));
        assumeFalse(probe.text().contains("not permitted"), "this user may not create a PID namespace");
        assertThat(probe).isEqualTo(new Result(0, ""));
        Path java = Files.createDirectories(directory.resolve("bin")).resolve("java");
        Files.writeString(java, """
                #!/bin/bash
                case "$*" in
                    *-version*) echo 'openjdk version "17.0.1"' >&2; exit ;;
                    *internal-warm-up*) exit ;;
                esac
                orphan=$(sh -c 'sleep 0.2 >/dev/null & echo $!')
                (
                    for i in {1..600}; do [ -e /proc/$orphan ] || break; sleep 0.1; done
                    echo "zombies: $(grep -l '^State:.Z' /proc/[0-9]*/status | wc -l)"
                    kill -TERM 1
                ) &
                # Like Java, sleep does not reap orphans.
                exec sleep 120
                """);
        Files.setPosixFilePermissions(java, PosixFilePermissions.fromString("rwx------"));
        Result result = run(with(
                List.of(container), "env", "JAVA_HOME=" + directory, root.resolve("usr/bin/regent") + "", "--help"));
        assertThat(result).isEqualTo(new Result(128 + 15, "zombies: 0\n"));
    }

    @Test
    void runsFromTheUnpackedPackage() throws Exception {
        String regent = root.resolve("usr/bin/regent").toString();
        assertThat(run(regent, "--version").text()).startsWith("regent ");
        Path file = Files.writeString(root.resolve("node.yml"), "name: n1\n");
        Result result = run(regent, "--validate-config", file.toString());
        assertThat(result.code()).isEqualTo(1);
        assertThat(result.text()).contains("scope is not defined");
    }
}

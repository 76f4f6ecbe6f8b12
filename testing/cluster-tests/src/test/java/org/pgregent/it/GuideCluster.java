package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.pgregent.host.Scratch;
import org.pgregent.launcher.demo.DemoNode.Host;

/**
 * Three machines with the files of {@code regent init} and PostgreSQL 15, on which a guide's commands run unchanged.
 * Each machine is a set of Linux namespaces with private copies of /etc, /usr and /var/lib/postgresql in memory. They
 * share /var/lib/pgbackrest. A script stands in for systemctl. Requires root.
 */
final class GuideCluster implements BeforeEachCallback, AfterEachCallback {

    /**
     * This shell is the machine's first process. It exits when its standard input is closed, which kills all others.
     */
    private static final String BOOT = """
            hostname $1
            mount -t tmpfs -o mode=755 none /mnt
            for directory in etc usr; do
                mkdir /mnt/$directory /mnt/$directory.work
                mount -t overlay -o lowerdir=/$directory,upperdir=/mnt/$directory,workdir=/mnt/$directory.work none /$directory
            done
            mkdir /mnt/program /mnt/shared
            mount --bind -o ro "$2" /mnt/program
            mount --bind "$3" /mnt/shared
            mount --bind "$3/repository" /var/lib/pgbackrest
            cp -r "$4/pgbackrest" /mnt/examples
            for directory in /tmp /run /var/lib/postgresql /var/log/pgbackrest /etc/postgresql; do
                mount -t tmpfs none $directory
            done
            # Debian's PostgreSQL has its socket in /run/postgresql, and conda-forge's in /tmp.
            ln -s /tmp /run/postgresql
            install -d -m 755 -o postgres -g postgres /var/lib/postgresql /etc/pgregent
            mkdir -p /etc/cron.d
            echo "127.0.0.1 localhost $1" >/etc/hosts
            ln -sf /mnt/program/bin/regent /mnt/program/bin/regentctl /usr/bin
            install /mnt/shared/systemctl /usr/bin
            [ -z "$5" ] || ln -sf "$5/pgbackrest" /usr/bin
            echo booted
            read -r
            """;

    private static final String SYSTEMCTL = """
            #!/bin/sh -e
            [ "$3" = patroni ] && agent="patroni /etc/patroni/config.yml" || agent="regent /etc/pgregent"
            case $1 in
            start | enable)
                cd /
                rm -f /run/agent.pid
                export HOME=/var/lib/postgresql PGREGENT_RESTART_EXIT_CODE=75
                setsid sh -c 'until
                    setpriv --reuid postgres --regid postgres --init-groups $0 &
                    echo $! >/run/agent.pid
                    wait $!
                    [ $? != 75 ] || [ -e /run/broken-package ]
                  do :; done' "$agent" >>/run/agent.log 2>&1 </dev/null &
                until [ -s /run/agent.pid ]; do sleep 0.05; done ;;
            stop | disable)
                kill $(cat /run/agent.pid) 2>/dev/null || exit 0
                tail --pid $(cat /run/agent.pid) -s 0.1 -f /dev/null ;;
            restart) $0 stop; $0 start ;;
            show) echo LoadState=loaded ;;
              reload) kill -HUP $(cat /run/agent.pid) ;;
            *) exit 2 ;;
            esac
            """;

    /** The ttl is longer than that of {@code regent init}, because other tests load the machine. */
    private static final String LONGER_TTL =
            "sed -i 's/ ttl: 9/ ttl: 20/; s/retry_timeout: 3/retry_timeout: 8/' /mnt/shared/cluster/n1/bootstrap.yml";

    private static final String CONFIGURE = """
            cd /etc/pgregent
            install -g postgres -m 640 /mnt/shared/cluster/$(hostname)/* .
            chmod 600 ca.key
            systemctl start pgregent
            """;

    private final List<Machine> machines = new ArrayList<>();
    private final boolean initialized;
    private Optional<Machine> application = Optional.empty();
    private Namespaces network;
    private Path directory;

    GuideCluster() {
        this(true);
    }

    /** @param initialized false to leave the machines without a configuration */
    GuideCluster(boolean initialized) {
        this.initialized = initialized;
    }

    final class Machine {
        final String name = "n" + (machines.size() + 1);
        final String address;
        private final Process holder;

        private Machine(Host host) throws IOException {
            address = host.address();
            List<String> command = new ArrayList<>(host.prefix());
            command.addAll(List.of("unshare --mount --uts --ipc --pid --fork --mount-proc bash -ec".split(" ")));
            Path program = BuildArtifacts.command("regent").getParent().getParent();
            command.addAll(List.of(BOOT, "boot", name, program.toString(), directory.toString()));
            command.add(BuildArtifacts.shipped("examples").toString());
            command.add(System.getProperty("pgregent.tools", ""));
            holder = new ProcessBuilder(command)
                    .redirectError(ProcessBuilder.Redirect.INHERIT)
                    .start();
            assertThat(holder.inputReader().readLine()).isEqualTo("booted");
        }

        /** Starts a script as root. It has no terminal, so that password prompts read the input. */
        SetupProcess start(String script, String input) throws IOException {
            String first = "" + holder.children().findFirst().orElseThrow().pid();
            String enter =
                    "setsid --wait nsenter --all --target " + first + " env -C /mnt/examples bash -o pipefail -ec";
            List<String> command = Stream.concat(Stream.of(enter.split(" ")), Stream.of(script))
                    .toList();
            return SetupProcess.start(directory, command, Map.of("TMPDIR", "/tmp"), input);
        }

        String run(String script) throws Exception {
            String output = start(script, "").succeeds();
            System.out.println(name + "$ " + script.strip() + "\n" + output);
            return output;
        }

        /** Repeats a script until it succeeds and its output contains a match of the pattern. */
        void await(String script, String pattern) throws Exception {
            System.out.println(name + " waits for " + pattern + " from " + script);
            SetupProcess.await(pattern + " from " + script, () -> {
                SetupProcess attempt = start(script, "");
                return attempt.process().waitFor() == 0 && attempt.text().matches("(?s).*(" + pattern + ").*");
            });
        }

        /** Kills the agent, the guard, PostgreSQL and the pooler. */
        void powerOff() throws Exception {
            run("kill -KILL $(cat /run/agent.pid) || true; while pkill -KILL -r D,R,S,T -u postgres; do :; done");
        }

        /** Leaves the machine as it is after the installation of the packages. */
        void erase() throws Exception {
            powerOff();
            run("find /etc/pgregent /var/lib/postgresql -mindepth 1 -delete; rm -f /tmp/.s.PGSQL*");
        }

        String sql(String statement) throws Exception {
            return run(psql(statement)).strip();
        }

        void awaitTrue(String condition) throws Exception {
            await(psql("SELECT " + condition), "^t\n");
        }

        /** Waits until this machine is the primary and both others are synchronous standbys. */
        void awaitStandbys() throws Exception {
            awaitTrue("count(*) = 2 FROM pg_stat_replication WHERE state = 'streaming' AND sync_state = 'quorum'");
        }
    }

    private static String psql(String statement) {
        return "sudo -u postgres psql -XqAt -v ON_ERROR_STOP=1 <<'SQL'\n" + statement + "\nSQL";
    }

    @Override
    public void beforeEach(ExtensionContext context) throws Exception {
        directory = Files.createTempDirectory("guide-");
        installTools("guides", "network");
        Files.writeString(directory.resolve("systemctl"), SYSTEMCTL);
        onHost("install", "-d", "-m", "755", "-o", "postgres", directory.toString(), directory + "/repository");
        StartQueue.awaitTurn();
        network = new Namespaces(4);
        for (Host host : network.hosts().subList(0, 3)) {
            machines.add(new Machine(host));
        }
        if (initialized) {
            create(15, "");
        }
    }

    /** Returns a fourth machine, which is not a node. */
    Machine application() throws IOException {
        if (application.isEmpty()) {
            application = Optional.of(new Machine(network.hosts().get(3)));
        }
        return application.get();
    }

    void create(int version, String options) throws Exception {
        create(version, options, LONGER_TTL);
    }

    /** @param adjustment a script that changes the generated files */
    void create(int version, String options, String adjustment) throws Exception {
        node(1).run("regent init --out /mnt/shared/cluster --postgres-version " + version + " " + options
                + machines.stream()
                        .map(machine -> " --node " + machine.name + "=" + machine.address)
                        .collect(Collectors.joining()));
        node(1).run(adjustment);
        onAll(CONFIGURE);
        node(1).awaitStandbys();
    }

    /** Makes a version of PostgreSQL, such as 18 or 17.10, the one that all machines have under its major version. */
    void installPostgres(String version) throws Exception {
        Path source = Path.of(installTools("--postgres", version)).getParent();
        Path place = Path.of("/usr/lib/postgresql", version.split("\\.")[0]);
        if (!source.equals(place)) {
            onAll("rm -rf " + place + "; ln -s " + source + " " + place);
        }
    }

    /**
     * Gives all machines the pgBackRest and PgBouncer of Debian testing. Those of Debian 12 are too old for PostgreSQL
     * 18.
     */
    void installCurrentTools() throws Exception {
        Path tools = Path.of(InitFiles.currentPgBouncer()).getParent();
        onAll("ln -sf " + tools + "/pgbackrest /usr/bin; ln -sf " + tools + "/pgbouncer /usr/sbin");
    }

    /** Runs bin/dev/install-test-tools, and returns the last line of its output. */
    String installTools(String... arguments) throws Exception {
        String script =
                "flock /run/lock/pgregent-guides ../../bin/dev/install-test-tools " + String.join(" ", arguments);
        return onHost(script.split(" ")).strip().replaceFirst("(?s).*\n", "");
    }

    private String onHost(String... command) throws Exception {
        return SetupProcess.start(directory, List.of(command), Map.of(), "").succeeds();
    }

    /** Returns the directory that the machines see as /mnt/shared. */
    Path shared() {
        return directory;
    }

    DocPage page(String name) throws IOException {
        return new DocPage(name, directory);
    }

    Machine node(int number) {
        return machines.get(number - 1);
    }

    List<Machine> nodes() {
        return List.copyOf(machines);
    }

    /** Waits for a primary with two synchronous standbys, and returns it. */
    Machine primary() throws Exception {
        Machine primary = primary(machines);
        primary.awaitStandbys();
        return primary;
    }

    Machine primary(List<Machine> candidates) throws Exception {
        List<Machine> found = new ArrayList<>();
        SetupProcess.await("a primary", () -> {
            for (Machine machine : candidates) {
                SetupProcess query = machine.start(psql("SELECT pg_is_in_recovery()"), "");
                if (query.process().waitFor() == 0 && query.text().equals("f\n")) {
                    found.add(machine);
                }
            }
            return !found.isEmpty();
        });
        assertThat(found).hasSize(1);
        return found.get(0);
    }

    List<Machine> except(Machine one) {
        return machines.stream().filter(machine -> machine != one).toList();
    }

    void onAll(String script) throws Exception {
        onAll(script, node(3));
    }

    void onAll(String script, Machine last) throws Exception {
        for (Machine machine : except(last)) {
            machine.run(script);
        }
        last.run(script);
    }

    /** Gives the server list the version that it has after nodes were added, with which no new quorum would form. */
    void raiseServersVersion() throws Exception {
        onAll("sed -i 's/servers_version: 1/servers_version: 3/' /etc/pgregent/servers.yml;"
                + " grep 'servers_version: 3' /etc/pgregent/servers.yml");
    }

    static void printTime(String what, long began) {
        System.out.printf("MEASURED %s: %.1f s%n", what, (System.nanoTime() - began) / 1e9);
    }

    @Override
    public void afterEach(ExtensionContext context) throws Exception {
        try {
            for (Machine machine : machines) {
                machine.run("[ ! -e /run/agent.log ] || cat /run/agent.log");
            }
        } finally {
            application.ifPresent(machines::add);
            for (Machine machine : machines) {
                machine.holder.getOutputStream().close();
                machine.holder.waitFor();
            }
            if (network != null) {
                network.close();
            }
            Scratch.delete(directory);
        }
    }
}

package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.pgregent.launcher.demo.DemoNode.Host;

/**
 * A machine made of Linux namespaces, with its own address, host name, processes and {@code /etc}. A guide's commands
 * and files therefore work on it unchanged. A script stands in for systemctl. Requires root.
 */
final class IsolatedMachine {

    /** The commands are those of the packages' units. Each service logs to the machine's directory. */
    private static final String SYSTEMCTL = """
            #!/bin/bash
            unset PGPASSWORD
            postgres="setpriv --reuid postgres --regid postgres --init-groups env HOME=/var/lib/postgresql"
            case $2 in
            pgregent) start="$postgres regent /etc/pgregent" ;;
            pgpool2) start="$postgres pgpool -n" ;;
            haproxy) start="haproxy -db -f /etc/haproxy/haproxy.cfg" ;;
            keepalived) start="keepalived --dont-fork --log-console" ;;
            prometheus) start="prometheus --config.file /etc/prometheus/prometheus.yml --storage.tsdb.path /run/metrics" ;;
            *) exit 5 ;;
            esac
            if [ $1 = reload ]; then exec kill -HUP $(</run/$2.main); fi
            if [ -e /run/$2.main ]; then kill $(</run/$2.main); tail --pid $(</run/$2.main) -s 0.1 -f /dev/null; rm /run/$2.main; fi
            if [ $1 != stop ]; then cd /; setsid $start >>/run/machine/$2.log 2>&1 </dev/null & echo $! >/run/$2.main; fi
            """;

    /**
     * This is process 1 of the machine. It exits when its standard input is closed, and the kernel then kills all
     * others.
     */
    private static final String BOOT = """
            mkdir etc work bin
            mount -t overlay overlay -o lowerdir=/etc,upperdir=$PWD/etc,workdir=$PWD/work /etc
            for own in /run /var/lib/postgresql /var/log/postgresql; do mount -t tmpfs -o mode=755 tmpfs $own; done
            mkdir -p /run/postgresql /run/machine /etc/prometheus /etc/pgregent
            chown postgres: /run/postgresql /var/lib/postgresql /var/log/postgresql
            mount --bind . /run/machine
            install -m 755 systemctl bin
            ln -s "$PROGRAM"/regent{,ctl} "${XDG_CACHE_HOME:-$HOME/.cache}"/pgregent/prometheus/usr/bin/* bin
            [ -z "$TOOLS" ] || ln -s "$TOOLS"/* bin
            mount --bind bin /usr/local/sbin
            ln -s "$EXAMPLES" examples
            hostname $NAME
            echo "127.0.0.1 localhost $NAME" >/etc/hosts
            ip address add $ADDRESS/24 dev eth0
            echo
            cat
            [ -e /run/pgregent.main ]
            # PostgreSQL would leave its shared memory behind if it were killed.
            kill -KILL $(</run/pgregent.main)
            postmaster=$(head -1 /var/lib/postgresql/*/ha/postmaster.pid)
            kill -QUIT $postmaster
            timeout 60 tail --pid $postmaster -s 0.1 -f /dev/null
            # Without this line, bash would replace itself with the last command and no longer reap the postmaster.
            exit
            """;

    private static final String PATH = "/usr/local/sbin:/usr/sbin:" + System.getenv("PATH");

    final String name;
    final String address;
    final Path directory;
    private final Map<String, String> environment;
    private final Process holder;
    private final long init;

    IsolatedMachine(String name, String address, Host network, Path parent, String password) throws IOException {
        this.name = name;
        this.address = address;
        directory = Files.createDirectory(parent.resolve(name));
        environment = Map.of("PATH", PATH, "PGPASSWORD", password);
        Files.writeString(directory.resolve("systemctl"), SYSTEMCTL);
        List<String> command = new ArrayList<>(network.prefix());
        command.addAll(List.of("unshare", "--uts", "--ipc", "--pid", "--fork", "--mount-proc", "bash", "-ec", BOOT));
        ProcessBuilder builder = new ProcessBuilder(command)
                .directory(directory.toFile())
                .redirectError(ProcessBuilder.Redirect.INHERIT);
        builder.environment().putAll(Map.of("PATH", PATH, "NAME", name, "ADDRESS", address));
        builder.environment()
                .put("PROGRAM", BuildArtifacts.command("regent").getParent().toString());
        builder.environment()
                .put("EXAMPLES", BuildArtifacts.shipped("examples").toRealPath().toString());
        builder.environment().put("TOOLS", System.getProperty("pgregent.tools", ""));
        holder = builder.start();
        assertThat(holder.getInputStream().read()).as("the start of " + name).isEqualTo('\n');
        init = holder.children().findFirst().orElseThrow().pid();
    }

    /** Starts a script as root in the machine's directory. It has no terminal, so a password prompt reads the input. */
    SetupProcess start(String script, String input) throws IOException {
        return SetupProcess.start(
                directory,
                List.of(
                        "setsid",
                        "nsenter",
                        "--target=" + init,
                        "--all",
                        "env",
                        "-C",
                        "/run/machine",
                        "bash",
                        "-ec",
                        script),
                environment,
                input);
    }

    String run(String script) throws Exception {
        return start(script, "").succeeds();
    }

    /** Returns the output of a script, whether or not it succeeds. */
    String attempt(String script, String input) throws Exception {
        SetupProcess started = start(script, input);
        SetupProcess.await(script, () -> !started.process().isAlive());
        return started.text();
    }

    void powerOff() throws IOException {
        holder.getOutputStream().close();
        holder.onExit().join();
    }
}

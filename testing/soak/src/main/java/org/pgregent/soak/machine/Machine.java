package org.pgregent.soak.machine;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/** A container with systemd, a fixed address, and its own disk at /var/lib/postgresql. Its methods block. */
public final class Machine {

    /** systemd needs a writable cgroup v2, even if the host uses v1. */
    private static final String BOOT = """
            mount -t tmpfs none /sys/fs/cgroup; mount -t cgroup2 none /sys/fs/cgroup
            own=$(mktemp -dp /sys/fs/cgroup); chmod 755 $own; echo 1 >$own/cgroup.procs; umount /sys/fs/cgroup
            chown postgres: /var/lib/postgresql
            exec unshare --cgroup sh -c 'mount -t cgroup2 none /sys/fs/cgroup; exec /lib/systemd/systemd'""";

    private static final String CREATE = """
            docker create -t --name "$1" --hostname "$2" --ip "$3" -v "$4:/var/lib/postgresql" \\
              --cap-add SYS_ADMIN --cap-add NET_ADMIN --security-opt apparmor=unconfined --cgroupns private \\
              --tmpfs /run --tmpfs /run/lock --shm-size 256m -e container=docker --label org.testcontainers=true "${@:5}"
            """;

    /** Saves a machine's logs. Its container may be stopped, so a temporary container reads a copy of the journal. */
    private static final String SAVE_LOGS = """
            docker cp "$1:/var/log/journal" - | docker run --rm -i --network none "$2" \\
              sh -c 'tar -xC /tmp && journalctl -q -D /tmp/journal -o short-iso-precise --no-hostname' >>"$4-journal.log"
            find "$3" -type f -path '*.regent/*' -name '*.log' -exec tail -vn +1 {} + >>"$4-servers.log"
            """;

    private final Site site;
    private final String name;
    private final String address;
    private final String container;
    private final Disk disk;
    private volatile boolean running;
    private volatile boolean installed;

    Machine(Site site, String name, String address, Disk disk) {
        this.site = site;
        this.name = name;
        this.address = address;
        this.container = site.name() + "-" + name;
        this.disk = disk;
    }

    public String name() {
        return name;
    }

    public String address() {
        return address;
    }

    public boolean isRunning() {
        return running;
    }

    /** Starts a script as root, and logs it with its output. The input answers its questions. */
    public Command start(String script, String input) throws IOException {
        site.log(name + "$ " + script);
        return execute(script, input, line -> site.log(name + "    " + line));
    }

    public String run(String script) throws IOException, InterruptedException {
        return start(script, "").succeeds();
    }

    /** Starts a script that only looks at the machine, and is therefore not logged. */
    public Command inspect(String script) throws IOException {
        return execute(script, "", line -> {});
    }

    private Command execute(String script, String input, Consumer<String> onLine) throws IOException {
        List<String> words = List.of("docker", "exec", "-i", container, "bash", "-ec", script);
        return new Command("'" + script + "' on " + name, words, input, onLine);
    }

    /** Recreates this machine with an empty disk and only the packages installed, and boots it. */
    public void install() throws IOException, InterruptedException {
        remove();
        disk.format();
        List<Object> arguments = new ArrayList<>(List.of(container, name, address, disk.mountPoint()));
        arguments.addAll(site.containerOptions());
        arguments.addAll(List.of(site.image(), "sh", "-ec", BOOT));
        Command.onHost(CREATE, arguments.toArray()).succeeds();
        installed = true;
        boot();
    }

    /** Returns when systemd accepts commands, which is before the agent runs. */
    public void boot() throws IOException, InterruptedException {
        docker("start");
        inspect("until systemctl is-active -q basic.target; do sleep 0.2; done").succeeds();
        running = true;
    }

    /** Simulates a power failure: no connection is closed, and writes without fsync are lost. */
    public void losePower() throws IOException, InterruptedException {
        running = false;
        run("nft 'table ip power { chain out { type filter hook output priority 0; oif != lo drop; }; }'");
        docker("kill");
        docker("wait");
        disk.losePower();
    }

    public void shutDown() throws IOException, InterruptedException {
        running = false;
        // This signal makes systemd power off. 'systemctl poweroff' could be killed before it returns its exit code.
        docker("kill --signal RTMIN+4");
        docker("wait");
    }

    public void freeze() throws IOException, InterruptedException {
        running = false;
        docker("pause");
    }

    public void thaw() throws IOException, InterruptedException {
        docker("unpause");
        running = true;
    }

    /** Drops all packets from the others and to them, without an error for the sender. */
    public void cutOffFrom(List<Machine> others) throws IOException, InterruptedException {
        for (Machine other : others) {
            dropFrom(other);
            other.dropFrom(this);
        }
    }

    private void dropFrom(Machine sender) throws IOException, InterruptedException {
        run("nft 'table ip cut { chain in { type filter hook input priority 0; ip saddr %s drop; }; }'"
                .formatted(sender.address));
    }

    public void acceptAllPackets() throws IOException, InterruptedException {
        run("nft 'add table ip cut; delete table ip cut'");
    }

    /** Signals the operator's commands, that is, all Java processes owned by root. Returns whether there were any. */
    public boolean signalCommands(String signal) throws IOException, InterruptedException {
        return start("pkill -" + signal + " -u root -x java", "").exitCode() == 0;
    }

    /** Saves the logs, and deletes the container. */
    synchronized void remove() throws IOException, InterruptedException {
        running = false;
        if (installed) {
            installed = false;
            Command saving = Command.onHost(
                    SAVE_LOGS,
                    container,
                    site.image(),
                    disk.mountPoint(),
                    site.logs().resolve(name));
            if (saving.exitCode() != 0) {
                site.log("The logs of " + name + " are incomplete: " + saving.output());
            }
            docker("rm --force");
        }
        disk.unmount();
    }

    private void docker(String action) throws IOException, InterruptedException {
        site.log("docker " + action + " " + name);
        Command.onHost("docker " + action + " " + container).succeeds();
    }

    @Override
    public String toString() {
        return name;
    }
}

package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.DemoNode.Host;

/**
 * Creates Linux network namespaces connected by one bridge, so that tests can partition nodes by silently dropping
 * packets between them. The test process itself always reaches every namespace, so it can query the nodes on both sides
 * of a partition. The addresses come from the range that RFC 2544 reserves for tests. Requires root.
 */
final class Namespaces implements AutoCloseable {

    private final Permit subnet = Permit.take("subnet", 256);
    private final int slot = subnet.number();
    private final String uplink = "pgregent-net" + slot;
    private final List<Process> holders = new ArrayList<>();
    private final List<Host> hosts = new ArrayList<>();

    Namespaces(int count) throws IOException, InterruptedException {
        // The bridge has a namespace of its own, so that this machine's firewall does not apply to it.
        long bridge = newNamespace();
        run(List.of(), """
                ! ip link show %1$s >/dev/null 2>&1 || ip link delete %1$s
                ip link add %1$s type veth peer name uplink netns %2$d
                ip address add %3$s/24 dev %1$s
                ip link set %1$s up""".formatted(uplink, bridge, address(254)));
        run(enter(bridge), "ip link add name switch up type bridge; ip link set uplink master switch up");
        for (int i = 1; i <= count; i++) {
            long host = newNamespace();
            run(
                    enter(bridge),
                    "ip link add port%d up master switch type veth peer name eth0 netns %d".formatted(i, host));
            run(enter(host), """
                    ip link set lo up
                    ip address add %s/24 dev eth0
                    ip link set eth0 up
                    nft add table ip faults
                    nft add chain ip faults input '{ type filter hook input priority 0; }'""".formatted(address(i)));
            hosts.add(new Host(address(i), enter(host)));
        }
    }

    List<Host> hosts() {
        return List.copyOf(hosts);
    }

    /**
     * Drops all packets from one node to another. The rule is installed on the receiver, because a rule on the sender
     * would give the sender an immediate error.
     */
    void drop(DemoNode from, DemoNode to) throws IOException, InterruptedException {
        drop(from, to, "");
    }

    /**
     * Drops those packets from one node to another that match a filter.
     *
     * @param match an nftables expression that selects the packets
     */
    void drop(DemoNode from, DemoNode to, String match) throws IOException, InterruptedException {
        run(
                to.host().prefix(),
                "nft add rule ip faults input ip saddr %s %s drop"
                        .formatted(from.host().address(), match));
    }

    /**
     * Drops the packets of the connections that are now open to this port of the node, as a firewall does that has
     * forgotten them.
     */
    void forgetConnections(DemoNode node, int port) throws IOException, InterruptedException {
        run(node.host().prefix(), """
                for client in $(ss -Htn state established sport = :%1$d | sed 's/ *$//; s/.*://'); do
                  nft add rule ip faults input tcp sport $client tcp dport %1$d drop
                  nft add chain ip faults output '{ type filter hook postrouting priority 0; }'
                  nft add rule ip faults output tcp sport %1$d tcp dport $client drop
                done
                """.formatted(port));
    }

    void heal() throws IOException, InterruptedException {
        for (Host host : hosts) {
            run(host.prefix(), "nft flush chain ip faults input");
        }
    }

    private String address(int number) {
        return "198.19." + slot + "." + number;
    }

    /**
     * Creates a network namespace and returns the pid of a helper process that keeps it alive. The helper exits when
     * its standard input is closed, at the latest when this JVM exits.
     */
    private long newNamespace() throws IOException {
        Process holder = new ProcessBuilder("unshare", "--net", "sh", "-c", "echo; exec cat")
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
        holders.add(holder);
        assertThat(holder.getInputStream().read())
                .as("a new network namespace; run this test as root")
                .isEqualTo('\n');
        return holder.pid();
    }

    private static List<String> enter(long pid) {
        return List.of("nsenter", "--net=/proc/" + pid + "/ns/net");
    }

    private static void run(List<String> prefix, String script) throws IOException, InterruptedException {
        List<String> command = new ArrayList<>(prefix);
        command.addAll(List.of("sh", "-ec", "PATH=$PATH:/usr/sbin\n" + script));
        Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertThat(process.waitFor()).as("%s%n%s", script, output).isZero();
    }

    @Override
    public void close() throws IOException {
        try {
            // Delete the host's veth interface explicitly. The kernel would remove it together with the bridge's
            // namespace, but possibly too late for the next test, which reuses the interface name.
            run(List.of(), "ip link delete " + uplink);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            holders.forEach(Process::destroy);
            subnet.close();
        }
    }
}

package org.pgregent.soak.fault;

import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import org.pgregent.soak.cluster.Choices;
import org.pgregent.soak.cluster.Cluster;
import org.pgregent.soak.machine.Machine;

/**
 * The faults. Each one strikes, lasts for some time, and is repaired, so that all machines run afterwards as before.
 */
public enum Fault {
    LOSE {
        @Override
        public Optional<String> strike(Cluster cluster, Choices choices) throws IOException, InterruptedException {
            Machine victim = choices.victim(cluster);
            victim.losePower();
            choices.pause(1, 25);
            victim.boot();
            return Optional.of(victim + " loses its power");
        }
    },
    FREEZE {
        @Override
        public Optional<String> strike(Cluster cluster, Choices choices) throws IOException, InterruptedException {
            Machine victim = choices.victim(cluster);
            victim.freeze();
            choices.pause(3, 25);
            cluster.noteThaw();
            victim.thaw();
            return Optional.of(victim + " is frozen");
        }
    },
    REBOOT {
        @Override
        public Optional<String> strike(Cluster cluster, Choices choices) throws IOException, InterruptedException {
            Machine victim = choices.victim(cluster);
            victim.shutDown();
            victim.boot();
            return Optional.of(victim + " is rebooted");
        }
    },
    LOSE_ALL {
        @Override
        public Optional<String> strike(Cluster cluster, Choices choices) throws IOException, InterruptedException {
            List<Machine> off = new ArrayList<>(cluster.running());
            for (Machine machine : off) {
                machine.losePower();
            }
            while (!off.isEmpty()) {
                choices.pause(0, 8);
                Machine next = choices.of(off);
                off.remove(next);
                next.boot();
            }
            return Optional.of("all machines lose their power");
        }
    },
    PARTITION {
        @Override
        public Optional<String> strike(Cluster cluster, Choices choices) throws IOException, InterruptedException {
            Machine victim = choices.victim(cluster);
            List<Machine> others = cluster.except(victim);
            if (others.isEmpty()) {
                return Optional.empty();
            }
            List<Machine> unreachable = choices.oneIn(3) ? List.of(choices.of(others)) : others;
            Instant began = Instant.now();
            victim.cutOffFrom(unreachable);
            choices.pause(5, 35);
            for (Machine machine : cluster.running()) {
                machine.acceptAllPackets();
            }
            cluster.noteSplit(began);
            return Optional.of(victim + " is cut off from " + unreachable);
        }
    },
    FULL_DISK {
        @Override
        public Optional<String> strike(Cluster cluster, Choices choices) throws IOException, InterruptedException {
            Machine victim = choices.victim(cluster);
            // Extend the file repeatedly, so that it also takes any space that is freed, as a runaway log would.
            victim.run("""
                    cd /var/lib/postgresql
                    for second in {1..%d}; do fallocate -l 4G filler 2>/dev/null || sleep 1; done
                    test $(df --output=avail . | tail -1) -lt 500000; rm filler""".formatted(choices.between(15, 70)));
            return Optional.of("the disk of " + victim + " is full");
        }
    },
    HANG_REPOSITORY {
        @Override
        public Optional<String> strike(Cluster cluster, Choices choices) throws IOException, InterruptedException {
            cluster.site().repository().freeze();
            choices.pause(20, 80);
            cluster.site().repository().thaw();
            return Optional.of("the repository hangs");
        }
    },
    KILL_COMMAND {
        @Override
        public Optional<String> strike(Cluster cluster, Choices choices) throws IOException, InterruptedException {
            List<Machine> machines = new ArrayList<>(cluster.running());
            Collections.rotate(machines, choices.between(0, 2));
            for (Machine machine : machines) {
                if (machine.signalCommands("KILL")) {
                    return Optional.of("the command on " + machine + " is killed");
                }
            }
            return Optional.empty();
        }
    };

    /** Blocks until the fault is repaired. Returns what has happened, or empty if there was nothing to hit. */
    public abstract Optional<String> strike(Cluster cluster, Choices choices) throws IOException, InterruptedException;
}

package org.pgregent.core.agent;

import java.util.Optional;
import java.util.function.LongSupplier;
import org.pgregent.core.port.Clients;
import org.pgregent.core.port.Clock;
import org.pgregent.core.port.Failsafe;
import org.pgregent.core.port.Generations;
import org.pgregent.core.port.Guard;
import org.pgregent.core.port.Peers;
import org.pgregent.core.port.Postgres;
import org.pgregent.core.port.Recoveries;
import org.pgregent.core.port.Scripts;
import org.pgregent.core.port.Tasks;
import org.pgregent.dcs.spi.Dcs;

/**
 * The agent's external interfaces. Any thread may call {@code waker} to wake the HA loop; it must not block.
 *
 * @param recoveries empty unless the DCS is an embedded quorum, which {@code regent recover} can replace
 */
public record Ports(
        Dcs dcs,
        Postgres postgres,
        Guard guard,
        Peers peers,
        Failsafe failsafe,
        Clock clock,
        Tasks tasks,
        Scripts scripts,
        Clients clients,
        Generations generations,
        Optional<Recoveries> recoveries,
        LongSupplier randomSeeds,
        Runnable waker) {}

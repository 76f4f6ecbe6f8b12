package org.pgregent.core.agent;

import java.util.function.LongSupplier;
import org.pgregent.core.port.Clients;
import org.pgregent.core.port.Clock;
import org.pgregent.core.port.Failsafe;
import org.pgregent.core.port.Generations;
import org.pgregent.core.port.Guard;
import org.pgregent.core.port.Peers;
import org.pgregent.core.port.Postgres;
import org.pgregent.core.port.Scripts;
import org.pgregent.core.port.Tasks;
import org.pgregent.dcs.spi.Dcs;

/** The agent's external interfaces. Any thread may call {@code waker} to wake the HA loop; it must not block. */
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
        LongSupplier randomSeeds,
        Runnable waker) {}

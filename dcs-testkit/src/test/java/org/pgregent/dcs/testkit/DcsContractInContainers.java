package org.pgregent.dcs.testkit;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.Optional;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;

/** Runs {@link DcsContract} against DCS servers in Docker containers, both with one server and with three. */
public abstract class DcsContractInContainers {

    /** Starts a DCS cluster with the given number of servers. */
    protected abstract ContainerFixture containers(int members) throws Exception;

    @Nested
    class OfOneServer extends DcsContract {
        @Override
        protected DcsFixture openFixture() throws Exception {
            return containers(1);
        }
    }

    @Nested
    class OfThreeServers extends DcsContract {
        @Override
        protected DcsFixture openFixture() throws Exception {
            return containers(3);
        }
    }

    @Test
    @Timeout(300)
    void aLeaseSurvivesTheLossOfTheDcsLeader() throws Exception {
        try (ContainerFixture servers = containers(3);
                Dcs dcs = servers.connect("n1")) {
            Duration timeout = servers.recoveryTime();
            Lease lease = dcs.grant(Duration.ofSeconds(60), timeout);
            dcs.put("/containers/a", new byte[0], Expect.absent(), Optional.of(lease), timeout);
            servers.killLeader();
            DcsContractBase.eventually(
                    "the remaining servers to renew the lease", timeout, () -> dcs.renew(lease, Duration.ofSeconds(2)));
            assertThat(dcs.readAll("/containers", timeout).get("/containers/a")).isPresent();
        }
    }
}

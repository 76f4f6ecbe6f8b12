package org.pgregent.launcher.run;

import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import org.pgregent.config.LauncherConfig;
import org.pgregent.config.WitnessConfig;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.core.agent.Agent;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.host.StateEntry;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs a witness: a node without PostgreSQL that only hosts an embedded DCS server, to add a quorum vote. */
public final class Witness implements NodeLifecycle {

    private static final Logger LOG = LoggerFactory.getLogger(Witness.class);

    /** DcsConfig requires a TTL, although a witness never acquires a lease. */
    private static final Duration TTL = Duration.ofSeconds(30);

    private final WitnessConfig config;
    private final CountDownLatch stopRequested = new CountDownLatch(1);

    public Witness(WitnessConfig config) {
        this.config = config;
    }

    @Override
    public int run(Runnable onStarted) throws ConfigException, InterruptedException {
        config.hints().forEach(LOG::warn);
        try (NodeLock lock = NodeLock.acquire(config.own().stateDir());
                Dcs dcs = open()) {
            LOG.debug("Acquired the lock {} and opened the DCS {}", lock, dcs);
            LOG.info(
                    "pgregent {}: witness {} of {}: running an embedded DCS server in {}, without PostgreSQL",
                    Agent.OWN_VERSION,
                    config.name(),
                    config.scope(),
                    config.dataDir());
            onStarted.run();
            stopRequested.await();
        } catch (DcsException e) {
            throw new ConfigException(e.getMessage());
        } catch (IOException e) {
            throw new ConfigException("the state directory cannot be created: " + e);
        }
        LOG.info("The witness has stopped");
        return 0;
    }

    private Dcs open() throws DcsException, IOException {
        LauncherConfig.DcsSection section = config.dcs();
        return section.provider()
                .connect(new DcsConfig(
                        section.section(),
                        section.settings(),
                        config.name().value(),
                        config.own().privateDirectory(StateEntry.DCS),
                        TTL));
    }

    @Override
    public void stop() {
        stopRequested.countDown();
    }

    @Override
    public void reload() {
        LOG.warn("A witness cannot reload its configuration;"
                + " restart it instead, which is safe while the other DCS servers are running");
    }
}

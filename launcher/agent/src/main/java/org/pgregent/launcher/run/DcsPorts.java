package org.pgregent.launcher.run;

import java.io.IOException;
import java.net.ServerSocket;
import java.time.Duration;
import org.pgregent.config.LauncherConfig;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.HostPort;

/** Checks the ports of an embedded DCS server, which binds them in the background and retries indefinitely. */
final class DcsPorts {

    /** DcsConfig requires a TTL, although the check acquires no lease. */
    private static final Duration TTL = Duration.ofSeconds(30);

    private DcsPorts() {}

    static void requireFree(LauncherConfig config) throws ConfigException {
        LauncherConfig.DcsSection dcs = config.dcs();
        DcsConfig settings = new DcsConfig(
                dcs.section(),
                dcs.settings(),
                config.name().value(),
                config.regent().stateDir(),
                TTL);
        try {
            for (HostPort address : dcs.provider().listenAddresses(settings)) {
                requireFree(dcs.section(), address);
            }
        } catch (DcsException e) {
            throw new ConfigException(e.getMessage());
        }
    }

    /** Binds the address and releases it again. */
    static void tryBind(HostPort address) throws IOException {
        try (ServerSocket socket = new ServerSocket()) {
            socket.setReuseAddress(true);
            socket.bind(address.resolve());
        }
    }

    private static void requireFree(String section, HostPort address) throws ConfigException {
        try {
            tryBind(address);
        } catch (IOException e) {
            throw new ConfigException(section + ": the embedded server's address '" + address + "' cannot be used ("
                    + e.getMessage() + "): free that port or choose another one");
        }
    }
}

package org.pgregent.it;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.pgregent.dcs.consul.ConsulServer;

/** Runs the cluster tests on three Consul servers. The agents connect to the first server only. */
@Tag("consul")
@Tag("dcs")
class ConsulClusterIT extends DcsClusterContract {

    @Override
    ExternalDcs open(Path directory) throws Exception {
        ConsulServer consul = ConsulServer.start(directory.resolve("consul"), ConsulServer.Options.plain(3));
        return new ExternalDcs() {
            @Override
            public String provider() {
                return "consul";
            }

            @Override
            public String section() {
                return "consul";
            }

            @Override
            public Map<String, Object> settings() {
                return consul.section(0);
            }

            @Override
            public void freeze() throws Exception {
                for (int i = 0; i < consul.count(); i++) {
                    consul.process(i).freeze();
                }
            }

            @Override
            public void thaw() throws Exception {
                for (int i = 0; i < consul.count(); i++) {
                    consul.process(i).thaw();
                }
            }

            @Override
            public void restart() throws Exception {
                consul.killAll();
                consul.startAll();
            }

            @Override
            public void close() throws IOException {
                consul.close();
            }
        };
    }
}

package org.pgregent.it;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.ServiceLoader;
import java.util.concurrent.TimeUnit;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsProvider;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.launcher.demo.LocalCluster;

/** Creates DCS clients for tests, by default for the ZooKeeper quorum embedded in the agents. */
final class DcsClients {

    private DcsClients() {}

    static Dcs of(LocalCluster cluster) throws DcsException {
        List<String> hosts = cluster.nodes().stream()
                .map(node -> "127.0.0.1:" + node.quorum().client())
                .toList();
        return of("zookeeper", "zookeeper", Map.of("hosts", hosts, "tick_time", 500), cluster);
    }

    /** Connects to any DCS, given its provider name and the name and content of its configuration section. */
    static Dcs of(String name, String section, Map<String, Object> settings, LocalCluster cluster) throws DcsException {
        DcsProvider provider = ServiceLoader.load(DcsProvider.class).stream()
                .map(ServiceLoader.Provider::get)
                .filter(p -> p.name().equals(name))
                .findFirst()
                .orElseThrow();
        return retrying(provider.connect(new DcsConfig(
                section, settings, "test", cluster.directory().resolve("test-store"), Duration.ofSeconds(10))));
    }

    /**
     * Wraps a DCS client to retry calls that get no response, because a test may kill the server it is connected to.
     * All calls in these tests are safe to repeat.
     */
    static Dcs retrying(Dcs dcs) {
        return (Dcs) Proxy.newProxyInstance(
                Dcs.class.getClassLoader(), new Class<?>[] {Dcs.class}, (proxy, method, arguments) -> {
                    long began = System.nanoTime();
                    while (true) {
                        try {
                            return method.invoke(dcs, arguments);
                        } catch (InvocationTargetException e) {
                            boolean unanswered = e.getCause() instanceof DcsUnavailableException
                                    || e.getCause() instanceof DcsIndeterminateException;
                            if (!unanswered || System.nanoTime() - began > ClusterHarness.WAIT_TIMEOUT.toNanos()) {
                                throw e.getCause();
                            }
                            TimeUnit.MILLISECONDS.sleep(100);
                        }
                    }
                });
    }
}

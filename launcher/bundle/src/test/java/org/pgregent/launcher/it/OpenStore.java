package org.pgregent.launcher.it;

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

/** Connects a test to the agents' embedded quorum. */
final class OpenStore {

    private OpenStore() {}

    static Dcs of(LocalCluster cluster) throws DcsException {
        List<String> hosts = cluster.nodes().stream()
                .map(node -> "127.0.0.1:" + node.quorum().client())
                .toList();
        return of("zookeeper", "zookeeper", Map.of("hosts", hosts, "tick_time", 500), cluster);
    }

    /** Connects to another DCS, with the name and the content of its section in the agents' configuration. */
    static Dcs of(String name, String section, Map<String, Object> settings, LocalCluster cluster) throws DcsException {
        DcsProvider provider = ServiceLoader.load(DcsProvider.class).stream()
                .map(ServiceLoader.Provider::get)
                .filter(p -> p.name().equals(name))
                .findFirst()
                .orElseThrow();
        return patient(provider.connect(new DcsConfig(
                section, settings, "test", cluster.folder().resolve("test-store"), Duration.ofSeconds(10))));
    }

    /**
     * Repeats calls that get no answer, because a test may kill the server that this client uses. All calls of these tests may
     * take effect twice.
     */
    static Dcs patient(Dcs store) {
        return (Dcs) Proxy.newProxyInstance(
                Dcs.class.getClassLoader(), new Class<?>[] {Dcs.class}, (proxy, method, arguments) -> {
                    long began = System.nanoTime();
                    while (true) {
                        try {
                            return method.invoke(store, arguments);
                        } catch (InvocationTargetException e) {
                            boolean unanswered = e.getCause() instanceof DcsUnavailableException
                                    || e.getCause() instanceof DcsIndeterminateException;
                            if (!unanswered || System.nanoTime() - began > ClusterHarness.PATIENCE.toNanos()) {
                                throw e.getCause();
                            }
                            TimeUnit.MILLISECONDS.sleep(100);
                        }
                    }
                });
    }
}

package org.pgregent.dcs.consul;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Collectors;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.ServiceRegistry;
import org.pgregent.dcs.spi.Watch;
import org.pgregent.dcs.spi.WriteResult;

/** The {@link Dcs} implementation for Consul. Apart from session renewal times, it caches no DCS state. */
final class ConsulDcs implements Dcs {

    private final ConsulSettings settings;
    private final String nodeName;
    private final ConsulHttp http;
    private final ConsulHttp watchHttp;
    private final Keys keys;
    private final KeyWriter writer;
    private final Sessions sessions;
    private final Set<PrefixWatch> watches = ConcurrentHashMap.newKeySet();
    private final AtomicBoolean granted = new AtomicBoolean();
    private volatile String lastReadPrefix = "";

    ConsulDcs(ConsulSettings settings, String nodeName) throws IOException {
        this.settings = settings;
        this.nodeName = nodeName;
        this.http = new ConsulHttp(settings);
        this.watchHttp = new ConsulHttp(settings);
        this.keys = new Keys(http, settings);
        this.writer = new KeyWriter(http, keys);
        this.sessions = new Sessions(http, settings);
    }

    @Override
    public DcsSnapshot readAll(String prefix, Duration timeout) throws DcsException {
        lastReadPrefix = prefix;
        return keys.readAll(prefix, DcsDeadline.in(timeout));
    }

    @Override
    public WriteResult put(String key, byte[] value, Expect expect, Optional<Lease> lease, Duration timeout)
            throws DcsException {
        return writer.put(key, value, expect, lease, DcsDeadline.in(timeout));
    }

    @Override
    public WriteResult delete(String key, Expect expect, Duration timeout) throws DcsException {
        return writer.delete(key, expect, DcsDeadline.in(timeout));
    }

    @Override
    public Lease grant(Duration ttl, Duration timeout) throws DcsException {
        Lease lease = sessions.grant(sessionName(), ttl, DcsDeadline.in(timeout));
        if (!granted.getAndSet(true)) {
            ConsulConfigCheck.start(http, settings);
        }
        return lease;
    }

    /** Returns {@code <scope>-<node name>}, by which an operator can identify the Consul session. */
    private String sessionName() {
        String scope = lastReadPrefix.substring(lastReadPrefix.lastIndexOf('/') + 1);
        return scope.isEmpty() ? nodeName : scope + "-" + nodeName;
    }

    @Override
    public boolean renew(Lease lease, Duration timeout) throws DcsException {
        return sessions.renew(lease, DcsDeadline.in(timeout));
    }

    @Override
    public void revoke(Lease lease, Duration timeout) throws DcsException {
        sessions.revoke(lease, DcsDeadline.in(timeout));
    }

    @Override
    public Watch watch(Set<String> wanted, Runnable hint) {
        Map<String, Set<String>> byPrefix = wanted.stream()
                .map(Keys::toConsulKey)
                .collect(Collectors.groupingBy(key -> key.substring(0, key.lastIndexOf('/') + 1), Collectors.toSet()));
        List<PrefixWatch> started = byPrefix.entrySet().stream()
                .map(prefix -> new PrefixWatch(watchHttp, settings, prefix.getKey(), prefix.getValue(), hint))
                .toList();
        watches.addAll(started);
        started.forEach(PrefixWatch::start);
        return () -> {
            started.forEach(PrefixWatch::close);
            started.forEach(watches::remove);
        };
    }

    @Override
    public void useCredentials(Map<String, Object> reloaded) throws DcsException {
        Optional<String> token =
                ConsulSettings.parse(settings.section(), reloaded).token();
        http.useToken(token);
        watchHttp.useToken(token);
    }

    @Override
    public Optional<ServiceRegistry> services() {
        return settings.registration().map(registration -> new ConsulServices(http, settings.section(), registration));
    }

    @Override
    public void close() {
        watches.forEach(PrefixWatch::close);
        watches.clear();
        watchHttp.close();
        http.close();
    }
}

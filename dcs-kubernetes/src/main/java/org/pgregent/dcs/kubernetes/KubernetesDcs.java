package org.pgregent.dcs.kubernetes;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.Version;
import org.pgregent.dcs.spi.Watch;
import org.pgregent.dcs.spi.WriteResult;

/** Implements the DCS (keys, versions, leases) on annotations of Kubernetes objects, as mapped by a {@link Layout}. */
final class KubernetesDcs implements Dcs {

    /** The server's limit for all annotations of an object together. */
    private static final int ANNOTATION_BYTES = 256 * 1024;

    private final ApiClient api;
    private final Layout layout;
    private final OwnPod pod;
    private final Duration ttl;
    private final LeaseExpiryTracker expiry = new LeaseExpiryTracker();
    private final ObjectStore objects;
    private final Leases leases;
    private final Set<ObjectWatch> watches = ConcurrentHashMap.newKeySet();

    KubernetesDcs(ApiClient api, Layout layout, OwnPod pod, Duration ttl) {
        this.api = api;
        this.layout = layout;
        this.pod = pod;
        this.ttl = ttl;
        this.objects = new ObjectStore(api, layout, pod);
        this.leases = new Leases(objects, pod, expiry);
    }

    @Override
    public DcsSnapshot readAll(String prefix, Duration timeout) throws DcsException {
        long began = System.nanoTime();
        List<ApiObject> found = objects.list(prefix, DcsDeadline.in(timeout));
        found.forEach(expiry::recordDeadContainers);
        SortedMap<String, DcsSnapshot.Entry> entries = new TreeMap<>();
        for (ApiObject object : found) {
            for (KeyMapping mapping : layout.mappings(prefix, object)) {
                leases.entry(object, mapping).ifPresent(entry -> entries.put(mapping.key(), entry));
            }
        }
        leases.wasRead(began);
        return new DcsSnapshot(entries);
    }

    @Override
    public WriteResult put(String key, byte[] value, Expect expect, Optional<Lease> lease, Duration timeout)
            throws DcsException {
        if (value.length > ANNOTATION_BYTES) {
            throw new DcsRefusedException(key + " has " + value.length
                    + " bytes, but Kubernetes annotations hold at most " + ANNOTATION_BYTES + "; shorten it");
        }
        KeyMapping mapping = layout.mapping(key);
        layout.beforeWrite(mapping, value);
        DcsDeadline deadline = DcsDeadline.in(timeout);
        if (lease.isEmpty()) {
            return write(mapping, value, expect, Optional.empty(), deadline);
        }
        return leases.oneAtATime(deadline, () -> {
            if (!mapping.object().equals(pod.name())) {
                // Check the pod's labels first: an agent that other members cannot see must not take the leader key.
                pod.confirm(objects.get(pod.name(), deadline), layout.labels(layout.prefixOf(key)));
            }
            Optional<OwnLease> own = leases.activeLease(lease.get().id());
            return own.isEmpty() ? new WriteResult.LeaseGone() : write(mapping, value, expect, own, deadline);
        });
    }

    private WriteResult write(
            KeyMapping mapping, byte[] value, Expect expect, Optional<OwnLease> lease, DcsDeadline deadline)
            throws DcsException {
        Stamp stamp = new Stamp(Stamp.random(), lease.map(OwnLease::term));
        ObjectStore.Outcome outcome = objects.update(mapping, deadline, edit -> {
            if (!isAsExpected(edit.before(), mapping, expect)
                    || (expect instanceof Expect.At && isHeldByAnotherPod(edit.before(), mapping))) {
                return false;
            }
            objects.set(edit, mapping, value, stamp);
            lease.ifPresent(own -> own.mayHold(mapping, value));
            return true;
        });
        if (outcome.after().isEmpty()) {
            return new WriteResult.Conflict(version(outcome.before(), mapping));
        }
        leases.recordAttachment(mapping, lease, value);
        return new WriteResult.Written(StoredKey.in(outcome.after().get(), mapping)
                .map(StoredKey::version)
                .orElse(new Version(stamp.version())));
    }

    @Override
    public WriteResult delete(String key, Expect expect, Duration timeout) throws DcsException {
        KeyMapping mapping = layout.mapping(key);
        ObjectStore.Outcome outcome =
                objects.deleteIf(mapping, DcsDeadline.in(timeout), object -> isAsExpected(object, mapping, expect));
        Optional<Version> last = version(outcome.before(), mapping);
        if (outcome.after().isEmpty() && !isAsExpected(outcome.before(), mapping, expect)) {
            return new WriteResult.Conflict(last);
        }
        leases.recordAttachment(mapping, Optional.empty(), new byte[0]);
        return new WriteResult.Written(last.orElse(new Version("absent")));
    }

    private boolean isHeldByAnotherPod(ApiObject object, KeyMapping mapping) {
        return StoredKey.in(object, mapping)
                .flatMap(StoredKey::term)
                .filter(term -> !pod.origin().mayTakeOver(term.origin()))
                .isPresent();
    }

    private Optional<Version> version(ApiObject object, KeyMapping mapping) {
        return leases.entry(object, mapping).map(DcsSnapshot.Entry::version);
    }

    private boolean isAsExpected(ApiObject object, KeyMapping mapping, Expect expect) {
        Optional<DcsSnapshot.Entry> entry = leases.entry(object, mapping);
        if (expect instanceof Expect.At at) {
            return entry.map(DcsSnapshot.Entry::version).equals(Optional.of(at.version()));
        } else if (expect instanceof Expect.HeldBy held) {
            return entry.flatMap(DcsSnapshot.Entry::leaseId)
                    .equals(Optional.of(held.lease().id()));
        }
        return expect instanceof Expect.Anything || entry.isEmpty();
    }

    @Override
    public Lease grant(Duration ttl, Duration timeout) throws DcsException {
        DcsDeadline deadline = DcsDeadline.in(timeout);
        return leases.oneAtATime(deadline, () -> leases.grant(ttl, deadline));
    }

    @Override
    public boolean renew(Lease lease, Duration timeout) throws DcsException {
        DcsDeadline deadline = DcsDeadline.in(timeout);
        return leases.oneAtATime(deadline, () -> leases.renew(lease, deadline));
    }

    @Override
    public void revoke(Lease lease, Duration timeout) throws DcsException {
        DcsDeadline deadline = DcsDeadline.in(timeout);
        leases.oneAtATime(deadline, () -> leases.revoke(lease, deadline));
    }

    @Override
    public Watch watch(Set<String> keys, Runnable hint) {
        List<ObjectWatch> created = keys.stream()
                .map(layout::prefixOf)
                .distinct()
                .map(prefix -> new ObjectWatch(api, layout, expiry, prefix, keys, hint))
                .toList();
        watches.addAll(created);
        created.forEach(watch -> watch.start(ttl));
        return () -> created.forEach(watch -> {
            watch.close();
            watches.remove(watch);
        });
    }

    @Override
    public void close() {
        watches.forEach(ObjectWatch::close);
        api.close();
    }
}

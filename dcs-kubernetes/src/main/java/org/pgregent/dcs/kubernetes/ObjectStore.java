package org.pgregent.dcs.kubernetes;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsRefusedException;

final class ObjectStore {

    /** Computes an update from an object's state. After a write conflict, it is called again with the new state. */
    interface Change {
        /** Applies the change to {@code edit}. Returns false if the object need not be written. */
        boolean apply(Edit edit) throws DcsException;
    }

    /** The object before and after an update; {@code after} is empty if nothing had to be written. */
    record Outcome(ApiObject before, Optional<ApiObject> after) {}

    private final ApiClient api;
    private final Layout layout;
    private final OwnPod pod;

    /** The last known state of each object, which avoids a read before each write. */
    private final Map<ObjectName, ApiObject> last = new HashMap<>();

    private volatile Optional<Long> lastFailureNanos = Optional.empty();

    ObjectStore(ApiClient api, Layout layout, OwnPod pod) {
        this.api = api;
        this.layout = layout;
        this.pod = pod;
    }

    List<ApiObject> list(String prefix, DcsDeadline deadline) throws DcsException {
        List<ApiObject> found = new ArrayList<>();
        try {
            for (ObjectName.Resource resource : List.of(layout.resource(), ObjectName.Resource.PODS)) {
                found.addAll(api.list(resource, layout.selector(prefix, resource), deadline));
            }
        } catch (DcsException e) {
            lastFailureNanos = Optional.of(System.nanoTime());
            throw e;
        }
        found.forEach(this::remember);
        return found;
    }

    ApiObject get(ObjectName name, DcsDeadline deadline) throws DcsException {
        return remember(api.get(name, deadline));
    }

    Outcome update(KeyMapping mapping, DcsDeadline deadline, Change change) throws DcsException {
        Optional<ApiObject> cached = remembered(mapping.object());
        while (true) {
            Edit edit = Edit.of(cached.isPresent() ? cached.get() : get(mapping.object(), deadline));
            if (change.apply(edit)) {
                layout.complete(layout.prefixOf(mapping.key()), edit);
                Optional<ApiObject> after = write(edit, deadline);
                if (after.isPresent()) {
                    return new Outcome(edit.before(), after);
                }
            } else if (cached.isEmpty()) {
                restoreLabels(edit.before(), mapping, deadline);
                return new Outcome(edit.before(), Optional.empty());
            }
            cached = Optional.empty();
        }
    }

    /** Whether listing objects, or writing to this agent's pod, has failed within the given time. */
    boolean hasFailedWithin(Duration time) {
        return lastFailureNanos
                .filter(at -> System.nanoTime() - at < time.toNanos())
                .isPresent();
    }

    private Optional<ApiObject> write(Edit edit, DcsDeadline deadline) throws DcsException {
        try {
            return api.write(edit, deadline).map(this::remember);
        } catch (DcsException e) {
            if (edit.before().name().equals(pod.name())) {
                lastFailureNanos = Optional.of(System.nanoTime());
                if (e instanceof DcsRefusedException) {
                    // An admission webhook rejected the pod update. Sleep, or the caller would retry in a tight loop.
                    deadline.sleep(TimeUnit.MILLISECONDS.toNanos(500), "Kubernetes");
                    throw pod.logAndCreateException(
                            e.getMessage() + "; this node is not promoted until it can write to its pod");
                }
            }
            throw e;
        }
    }

    /**
     * Restores the cluster's labels on an object that has lost them. Reads select by label, so the object's keys would
     * appear to be absent, while every attempt to create them would fail with a conflict.
     */
    private void restoreLabels(ApiObject object, KeyMapping mapping, DcsDeadline deadline) throws DcsException {
        if (object.exists() && !mapping.isInPod()) {
            Edit edit = Edit.of(object);
            layout.complete(layout.prefixOf(mapping.key()), edit);
            if (!edit.labels().equals(object.labels())) {
                write(edit, deadline);
            }
        }
    }

    void set(Edit edit, KeyMapping mapping, byte[] value, Stamp stamp) throws DcsException {
        if (mapping.object().equals(pod.name())) {
            pod.confirm(edit.before(), layout.labels(layout.prefixOf(mapping.key())));
        }
        mapping.write(edit, value, stamp.term().map(Stamp.Term::ttl));
        if (mapping.read(edit.annotations()).isPresent()) {
            stamp.write(mapping, edit.annotations());
        } else {
            edit.annotations().remove(mapping.stampName());
        }
    }

    Outcome deleteIf(KeyMapping mapping, DcsDeadline deadline, Predicate<ApiObject> condition) throws DcsException {
        return update(mapping, deadline, edit -> {
            mapping.delete(edit);
            edit.annotations().remove(mapping.stampName());
            return StoredKey.in(edit.before(), mapping).isPresent() && condition.test(edit.before());
        });
    }

    private synchronized Optional<ApiObject> remembered(ObjectName name) {
        return Optional.ofNullable(last.get(name)).filter(ApiObject::exists);
    }

    private synchronized ApiObject remember(ApiObject object) {
        ApiObject known = last.get(object.name());
        boolean otherPod = object.name().resource() == ObjectName.Resource.PODS
                && !object.name().equals(pod.name());
        if (!otherPod && (known == null || object.requestedNanos() - known.requestedNanos() > 0)) {
            last.put(object.name(), object);
            layout.onObjectState(object);
        }
        return object;
    }
}

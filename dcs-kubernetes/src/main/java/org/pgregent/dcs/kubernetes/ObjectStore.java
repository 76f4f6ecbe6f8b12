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

/** Reads objects, and changes them by compare-and-set. */
final class ObjectStore {

    /** Decides on one state of an object. It is asked again if that state turns out to be old. */
    interface Change {
        /** Returns false if nothing is to be written. */
        boolean apply(Edit edit) throws DcsException;
    }

    /** @param after empty if the change wanted no write */
    record Outcome(ApiObject before, Optional<ApiObject> after) {}

    private final ApiClient api;
    private final Layout layout;
    private final OwnPod pod;

    /** Saves the read before a write. */
    private final Map<ObjectName, ApiObject> last = new HashMap<>();

    private volatile Optional<Long> troubleNanos = Optional.empty();

    ObjectStore(ApiClient api, Layout layout, OwnPod pod) {
        this.api = api;
        this.layout = layout;
        this.pod = pod;
    }

    List<ApiObject> list(String folder, DcsDeadline deadline) throws DcsException {
        List<ApiObject> found = new ArrayList<>();
        try {
            for (ObjectName.Resource resource : List.of(layout.resource(), ObjectName.Resource.PODS)) {
                found.addAll(api.list(resource, layout.selector(folder, resource), deadline));
            }
        } catch (DcsException e) {
            troubleNanos = Optional.of(System.nanoTime());
            throw e;
        }
        found.forEach(this::remember);
        return found;
    }

    ApiObject get(ObjectName name, DcsDeadline deadline) throws DcsException {
        return remember(api.get(name, deadline));
    }

    Outcome update(Place place, DcsDeadline deadline, Change change) throws DcsException {
        Optional<ApiObject> guess = remembered(place.object());
        while (true) {
            Edit edit = Edit.of(guess.isPresent() ? guess.get() : get(place.object(), deadline));
            if (change.apply(edit)) {
                layout.complete(layout.folderOf(place.key()), edit);
                Optional<ApiObject> after = write(edit, deadline);
                if (after.isPresent()) {
                    return new Outcome(edit.before(), after);
                }
            } else if (guess.isEmpty()) {
                restoreLabels(edit.before(), place, deadline);
                return new Outcome(edit.before(), Optional.empty());
            }
            guess = Optional.empty();
        }
    }

    /** Whether a read, or a write to this pod, has failed within that time. */
    boolean hadTroubleWithin(Duration time) {
        return troubleNanos
                .filter(at -> System.nanoTime() - at < time.toNanos())
                .isPresent();
    }

    private Optional<ApiObject> write(Edit edit, DcsDeadline deadline) throws DcsException {
        try {
            return api.write(edit, deadline).map(this::remember);
        } catch (DcsException e) {
            if (edit.before().name().equals(pod.name())) {
                troubleNanos = Optional.of(System.nanoTime());
                if (e instanceof DcsRefusedException) {
                    // An admission webhook says no. The caller tries again at once, which must not flood the server.
                    deadline.sleep(TimeUnit.MILLISECONDS.toNanos(500), "Kubernetes");
                    throw pod.complaint(e.getMessage() + "; this node is not promoted until it can write to its pod");
                }
            }
            throw e;
        }
    }

    /** Without its labels an object is absent for reads, and every write that expects so would fail. */
    private void restoreLabels(ApiObject object, Place place, DcsDeadline deadline) throws DcsException {
        if (object.exists() && !place.isInPod()) {
            Edit edit = Edit.of(object);
            layout.complete(layout.folderOf(place.key()), edit);
            if (!edit.labels().equals(object.labels())) {
                write(edit, deadline);
            }
        }
    }

    void set(Edit edit, Place place, byte[] value, Stamp stamp) throws DcsException {
        if (place.object().equals(pod.name())) {
            pod.confirm(edit.before(), layout.labels(layout.folderOf(place.key())));
        }
        place.write(edit, value, stamp.term().map(Stamp.Term::ttl));
        if (place.read(edit.annotations()).isPresent()) {
            stamp.write(place, edit.annotations());
        } else {
            edit.annotations().remove(place.stampName());
        }
    }

    Outcome deleteIf(Place place, DcsDeadline deadline, Predicate<ApiObject> condition) throws DcsException {
        return update(place, deadline, edit -> {
            place.delete(edit);
            edit.annotations().remove(place.stampName());
            return StoredKey.in(edit.before(), place).isPresent() && condition.test(edit.before());
        });
    }

    private synchronized Optional<ApiObject> remembered(ObjectName name) {
        return Optional.ofNullable(last.get(name)).filter(ApiObject::exists);
    }

    private synchronized ApiObject remember(ApiObject object) {
        ApiObject known = last.get(object.name());
        boolean otherPod = object.name().resource() == ObjectName.Resource.PODS
                && !object.name().equals(pod.name());
        if (!otherPod && (known == null || object.askedNanos() - known.askedNanos() > 0)) {
            last.put(object.name(), object);
            layout.seen(object);
        }
        return object;
    }
}

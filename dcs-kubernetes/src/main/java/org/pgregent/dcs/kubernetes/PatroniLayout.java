package org.pgregent.dcs.kubernetes;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.pgregent.dcs.spi.DcsRefusedException;

/** Patroni's objects and annotations; this module's README has the table. */
final class PatroniLayout implements Layout {

    /** A controller manager that starts deletes all Endpoints that have neither a Service nor this annotation. */
    static final String SPARED = "control-plane.alpha.kubernetes.io/leader";

    private static final String MEMBERS = "/members/";
    private static final String OPTIME = "optime";
    private static final Pattern KEY = Pattern.compile(
            "(.*)/(?:leader|status|failsafe|config|initialize|history|sync|failover)|(.*)/members/[^/]+");

    private final KubernetesSettings settings;
    private final OwnPod pod;
    private final Duration usualTtl;
    private final Map<ObjectName, String> holders = new ConcurrentHashMap<>();

    /** By this agent's member key, its PostgreSQL was primary and takes no writes any more. */
    private volatile boolean demoted;

    PatroniLayout(KubernetesSettings settings, OwnPod pod, Duration usualTtl) {
        this.settings = settings;
        this.pod = pod;
        this.usualTtl = usualTtl;
    }

    @Override
    public ObjectName.Resource resource() {
        return settings.useEndpoints() ? ObjectName.Resource.ENDPOINTS : ObjectName.Resource.CONFIGMAPS;
    }

    @Override
    public String folderOf(String key) {
        Matcher known = KEY.matcher(key);
        return known.matches() ? Objects.requireNonNullElse(known.group(1), known.group(2)) : key;
    }

    @Override
    public Map<String, String> labels(String folder) {
        Map<String, String> labels = new TreeMap<>(settings.labels().all());
        labels.put(settings.labels().scope(), scope(folder));
        return labels;
    }

    /** The other objects are known by their names, and must not seem absent after a label is added to the configuration. */
    @Override
    public Map<String, String> selector(String folder, ObjectName.Resource resource) {
        return resource == ObjectName.Resource.PODS
                ? labels(folder)
                : Map.of(settings.labels().scope(), scope(folder));
    }

    @Override
    public Place place(String key) throws DcsRefusedException {
        String folder = folderOf(key);
        if (key.startsWith(folder + MEMBERS)) {
            return member(folder, key.substring(key.lastIndexOf('/') + 1));
        }
        return fixed(folder)
                .filter(place -> place.key().equals(key))
                .findFirst()
                .orElseThrow(() -> new DcsRefusedException("Kubernetes has no place for the key " + key));
    }

    @Override
    public List<Place> places(String folder, ApiObject object) {
        return object.name().resource() == ObjectName.Resource.PODS
                ? List.of(member(folder, object.name().name()))
                : fixed(folder)
                        .filter(place -> place.object().equals(object.name()))
                        .toList();
    }

    private Stream<Place> fixed(String folder) {
        ObjectName lock = lock(folder);
        ObjectName config = object(folder, "-config");
        List<String> order = List.of("leader", "member", "scheduled_at");
        return Stream.of(
                new LockPlace(folder + "/leader", lock, settings, pod, usualTtl),
                new FieldsPlace(
                        folder + "/status",
                        lock,
                        "status",
                        List.of(OPTIME, "slots", "retain_slots", "regent_timeline"),
                        Set.of(),
                        false),
                new Place(folder + "/failsafe", lock, "failsafe"),
                new Place(folder + "/config", config, "config"),
                new Place(folder + "/initialize", config, "initialize"),
                new Place(folder + "/history", config, "history"),
                new FieldsPlace(
                        folder + "/sync",
                        object(folder, "-sync"),
                        "sync",
                        List.of("leader", "quorum", "sync_standby"),
                        Set.of("leader", "sync_standby"),
                        true),
                new FieldsPlace(
                        folder + "/failover", object(folder, "-failover"), "failover", order, Set.copyOf(order), true));
    }

    private Place member(String folder, String name) {
        return new PodPlace(
                folder + MEMBERS + name,
                new ObjectName(ObjectName.Resource.PODS, name),
                settings.labels(),
                () -> name.equals(holders.get(lock(folder))));
    }

    @Override
    public void seen(ApiObject object) {
        if (object.name().resource() == resource()) {
            holders.put(object.name(), object.annotations().getOrDefault(LockPlace.HOLDER, ""));
        }
    }

    @Override
    public void offered(Place place, byte[] value) {
        if (place.object().equals(pod.name())) {
            demoted = PodPlace.isDemoted(value);
        }
    }

    @Override
    public void complete(String folder, Edit edit) throws DcsRefusedException {
        ObjectName name = edit.before().name();
        String owner = edit.labels().getOrDefault(settings.labels().scope(), scope(folder));
        if (!owner.equals(scope(folder))) {
            throw new DcsRefusedException(name + " belongs to the cluster '" + owner + "'; choose another scope than '"
                    + scope(folder) + "'");
        }
        edit.labels().putAll(labels(folder));
        // Never on the lock: with this annotation its address would not reach the Service.
        if (name.resource() == ObjectName.Resource.ENDPOINTS && !name.equals(lock(folder))) {
            edit.annotations().putIfAbsent(SPARED, "{}");
        }
        if (settings.useEndpoints() && name.equals(lock(folder)) && isLastPosition(edit)) {
            edit.fields().putNull("subsets");
        }
    }

    /**
     * Whether this is the write by which a leader records its last position before it releases the lock. That write takes the address
     * away already. While Endpoints have an address, each write to them costs kube-proxy an update, and after two updates it waits a
     * second: the next leader's address must not be the third. If the leader goes on after all, its next renewal brings the address back.
     */
    private boolean isLastPosition(Edit edit) {
        Map<String, String> before = edit.before().annotations();
        return demoted
                && pod.name().name().equals(before.get(LockPlace.HOLDER))
                && !Objects.equals(before.get(OPTIME), edit.annotations().get(OPTIME));
    }

    /** Patroni protects SCOPE-config by a Service, and tools look for it. */
    @Override
    public List<Edit> companions(String folder) {
        Edit service = Edit.of(ApiObject.absent(
                new ObjectName(
                        ObjectName.Resource.SERVICES, object(folder, "-config").name()),
                0));
        service.labels().putAll(labels(folder));
        service.fields().putObject("spec").put("clusterIP", "None");
        return settings.useEndpoints() ? List.of(service) : List.of();
    }

    private ObjectName lock(String folder) {
        return object(folder, settings.useEndpoints() ? "" : "-leader");
    }

    private ObjectName object(String folder, String suffix) {
        return new ObjectName(resource(), scope(folder).replace('_', '-') + suffix);
    }

    /** The top-level setting {@code namespace}, which comes before it, means nothing in Kubernetes. */
    private static String scope(String folder) {
        return folder.substring(folder.lastIndexOf('/') + 1);
    }
}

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

/** Maps DCS keys to the objects and annotations that Patroni uses. This module's README lists them. */
final class PatroniLayout implements Layout {

    /** On startup, kube-controller-manager deletes all Endpoints that have neither a Service nor this annotation. */
    static final String KEEP_ENDPOINTS_ANNOTATION = "control-plane.alpha.kubernetes.io/leader";

    private static final String MEMBERS = "/members/";
    private static final String OPTIME = "optime";
    private static final Pattern KEY =
            Pattern.compile("(.*)/(?:leader|status|failsafe|config|initialize|history|sync|failover"
                    + "|regent_drain|regent_removed|regent_generation)|(.*)/members/[^/]+");

    private final KubernetesSettings settings;
    private final OwnPod pod;
    private final Duration defaultTtl;
    private final Map<ObjectName, String> holders = new ConcurrentHashMap<>();

    /** Whether this agent's member key has the role "demoted", so its PostgreSQL no longer accepts writes. */
    private volatile boolean demoted;

    PatroniLayout(KubernetesSettings settings, OwnPod pod, Duration defaultTtl) {
        this.settings = settings;
        this.pod = pod;
        this.defaultTtl = defaultTtl;
    }

    @Override
    public ObjectName.Resource resource() {
        return settings.useEndpoints() ? ObjectName.Resource.ENDPOINTS : ObjectName.Resource.CONFIGMAPS;
    }

    @Override
    public String prefixOf(String key) {
        Matcher known = KEY.matcher(key);
        return known.matches() ? Objects.requireNonNullElse(known.group(1), known.group(2)) : key;
    }

    @Override
    public Map<String, String> labels(String prefix) {
        Map<String, String> labels = new TreeMap<>(settings.labels().all());
        labels.put(settings.labels().scope(), scope(prefix));
        return labels;
    }

    /**
     * Selects pods by all labels, but Endpoints and ConfigMaps by scope only, because they must still be found after a
     * label is added to the configuration.
     */
    @Override
    public Map<String, String> selector(String prefix, ObjectName.Resource resource) {
        return resource == ObjectName.Resource.PODS
                ? labels(prefix)
                : Map.of(settings.labels().scope(), scope(prefix));
    }

    @Override
    public KeyMapping mapping(String key) throws DcsRefusedException {
        String prefix = prefixOf(key);
        if (key.startsWith(prefix + MEMBERS)) {
            return member(prefix, key.substring(key.lastIndexOf('/') + 1));
        }
        return fixed(prefix)
                .filter(mapping -> mapping.key().equals(key))
                .findFirst()
                .orElseThrow(() -> new DcsRefusedException("no Kubernetes annotation is defined for the key " + key));
    }

    @Override
    public List<KeyMapping> mappings(String prefix, ApiObject object) {
        return object.name().resource() == ObjectName.Resource.PODS
                ? List.of(member(prefix, object.name().name()))
                : fixed(prefix)
                        .filter(mapping -> mapping.object().equals(object.name()))
                        .toList();
    }

    private Stream<KeyMapping> fixed(String prefix) {
        ObjectName lock = lock(prefix);
        ObjectName config = object(prefix, "-config");
        List<String> failoverFields =
                List.of("leader", "member", "scheduled_at", "regent_no_drain", "regent_accept_data_loss");
        return Stream.of(
                new LeaderKeyMapping(prefix + "/leader", lock, settings, pod, defaultTtl),
                new JsonFieldsMapping(
                        prefix + "/status",
                        lock,
                        "status",
                        List.of(
                                OPTIME,
                                "slots",
                                "retain_slots",
                                "regent_timeline",
                                "regent_standby_leader",
                                "regent_failover_slots",
                                "regent_catalog_xmin",
                                "regent_floors"),
                        Set.of("regent_standby_leader"),
                        false),
                new KeyMapping(prefix + "/failsafe", lock, "failsafe"),
                new KeyMapping(prefix + "/config", config, "config"),
                new KeyMapping(prefix + "/initialize", config, "initialize"),
                new KeyMapping(prefix + "/history", config, "history"),
                new KeyMapping(prefix + "/regent_drain", config, "regent_drain"),
                new KeyMapping(prefix + "/regent_removed", config, "regent_removed"),
                new KeyMapping(prefix + "/regent_generation", config, "regent_generation"),
                new JsonFieldsMapping(
                        prefix + "/sync",
                        object(prefix, "-sync"),
                        "sync",
                        List.of("leader", "quorum", "sync_standby"),
                        Set.of("leader", "sync_standby"),
                        true),
                new JsonFieldsMapping(
                        prefix + "/failover",
                        object(prefix, "-failover"),
                        "failover",
                        failoverFields,
                        Set.copyOf(failoverFields),
                        true));
    }

    private KeyMapping member(String prefix, String name) {
        return new MemberKeyMapping(
                prefix + MEMBERS + name,
                new ObjectName(ObjectName.Resource.PODS, name),
                settings.labels(),
                () -> name.equals(holders.get(lock(prefix))));
    }

    @Override
    public void onObjectState(ApiObject object) {
        if (object.name().resource() == resource()) {
            holders.put(object.name(), object.annotations().getOrDefault(LeaderKeyMapping.HOLDER, ""));
        }
    }

    @Override
    public void beforeWrite(KeyMapping mapping, byte[] value) {
        if (mapping.object().equals(pod.name())) {
            demoted = MemberKeyMapping.isDemoted(value);
        }
    }

    @Override
    public void complete(String prefix, Edit edit) throws DcsRefusedException {
        ObjectName name = edit.before().name();
        String owner = edit.labels().getOrDefault(settings.labels().scope(), scope(prefix));
        if (!owner.equals(scope(prefix))) {
            throw new DcsRefusedException(name + " belongs to the cluster '" + owner + "'; choose a scope other than '"
                    + scope(prefix) + "'");
        }
        edit.labels().putAll(labels(prefix));
        // This annotation stops kube-controller-manager from deleting the Endpoints. The leader key's Endpoints must
        // not have it, because Kubernetes would then not route the Service to the leader.
        if (name.resource() == ObjectName.Resource.ENDPOINTS && !name.equals(lock(prefix))) {
            edit.annotations().putIfAbsent(KEEP_ENDPOINTS_ANNOTATION, "{}");
        }
        if (settings.useEndpoints() && name.equals(lock(prefix)) && publishesFinalLsn(edit)) {
            edit.fields().putNull("subsets");
        }
    }

    /**
     * Returns whether this write publishes the final LSN of a demoted leader. If so, the same write also removes the
     * leader's address from the Endpoints. Otherwise the following release of the leader key would cause a second
     * kube-proxy update, and after two updates kube-proxy waits a second before it routes to the new leader. If this
     * node remains the leader after all, its next lease renewal restores the address.
     */
    private boolean publishesFinalLsn(Edit edit) {
        Map<String, String> before = edit.before().annotations();
        return demoted
                && pod.name().name().equals(before.get(LeaderKeyMapping.HOLDER))
                && !Objects.equals(before.get(OPTIME), edit.annotations().get(OPTIME));
    }

    /** Returns the headless Service with which Patroni protects the SCOPE-config Endpoints. Other tools expect it. */
    @Override
    public List<Edit> auxiliaryObjects(String prefix) {
        Edit service = Edit.of(ApiObject.absent(
                new ObjectName(
                        ObjectName.Resource.SERVICES, object(prefix, "-config").name()),
                0));
        service.labels().putAll(labels(prefix));
        service.fields().putObject("spec").put("clusterIP", "None");
        return settings.useEndpoints() ? List.of(service) : List.of();
    }

    private ObjectName lock(String prefix) {
        return object(prefix, settings.useEndpoints() ? "" : "-leader");
    }

    private ObjectName object(String prefix, String suffix) {
        return new ObjectName(resource(), scope(prefix).replace('_', '-') + suffix);
    }

    /** Returns the cluster name, the last element of a key prefix such as {@code /service/main}. */
    private static String scope(String prefix) {
        return prefix.substring(prefix.lastIndexOf('/') + 1);
    }
}

package org.pgregent.dcs.kubernetes;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.function.BooleanSupplier;
import org.pgregent.dcs.spi.DcsException;

/** Stores a member key as the pod's {@code status} annotation, and sets the labels by which Services select the pod. */
final class MemberKeyMapping extends KeyMapping {

    private static final Set<String> LEADING = Set.of("primary", "promoted", "standby_leader");
    private static final Set<String> BOOTSTRAPPING = Set.of(
            "initializing new cluster",
            "running custom bootstrap script",
            "starting after custom bootstrap",
            "creating replica");

    private final KubernetesSettings.Labels names;
    private final BooleanSupplier holdsLock;

    MemberKeyMapping(String key, ObjectName pod, KubernetesSettings.Labels names, BooleanSupplier holdsLock) {
        super(key, pod, "status");
        this.names = names;
        this.holdsLock = holdsLock;
    }

    @Override
    void write(Edit edit, byte[] value, Optional<Duration> ttl) throws DcsException {
        delete(edit);
        super.write(edit, value, ttl);
        String role = field(value, "role");
        String state = field(value, "state");
        if (LEADING.contains(role) && holdsLock.getAsBoolean()) {
            label(edit, role.equals("standby_leader") ? names.standbyLeader() : names.leader(), "primary");
        } else if (role.equals("replica") && state.equals("running")) {
            label(edit, names.follower(), "replica");
        }
        if (BOOTSTRAPPING.contains(state)) {
            edit.labels().putAll(names.bootstrap());
        }
    }

    @Override
    void delete(Edit edit) {
        super.delete(edit);
        edit.labels().remove(names.role());
        names.temporaryRole().ifPresent(edit.labels()::remove);
        names.bootstrap().keySet().forEach(edit.labels()::remove);
    }

    static boolean isDemoted(byte[] member) {
        return field(member, "role").equals("demoted");
    }

    private void label(Edit edit, String configured, String defaultValue) {
        edit.labels().put(names.role(), configured);
        names.temporaryRole().ifPresent(name -> edit.labels().put(name, defaultValue));
    }

    private static String field(byte[] value, String name) {
        return ApiClient.parse(new String(value, StandardCharsets.UTF_8))
                .path(name)
                .asText();
    }
}

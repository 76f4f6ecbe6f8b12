package org.pgregent.core.model;

import static java.util.Objects.requireNonNull;

import java.net.URI;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;

/**
 * What a member published about itself.
 *
 * @param fields the published object, in order and with the fields we do not know
 * @param leaseId the lease its key hangs on
 * @param version of its key
 */
public record MemberView(NodeName name, Map<String, Object> fields, Optional<String> leaseId, String version) {

    /** The role of a replica that has the leader key, or was asked to promote: it may become primary at any moment. */
    public static final String PROMOTED = "promoted";

    /** Our own field: where the primary is that a member follows and this store does not know. */
    public static final String OUTSIDE = "regent_follows";

    public MemberView {
        requireNonNull(name, "name");
        fields = Collections.unmodifiableMap(new LinkedHashMap<>(fields));
        requireNonNull(leaseId, "leaseId");
        requireNonNull(version, "version");
    }

    public Optional<String> connUrl() {
        return text("conn_url");
    }

    public Optional<String> apiUrl() {
        return text("api_url");
    }

    public String state() {
        return text("state").orElse("unknown");
    }

    public String role() {
        return text("role").orElse("unknown");
    }

    public boolean isRunning() {
        return state().equals("running");
    }

    /** {@code master} is what versions before 4 call it. */
    public boolean saysPrimary() {
        return role().equals("primary") || role().equals("master");
    }

    public boolean mayBecomePrimary() {
        return role().equals(PROMOTED);
    }

    /** Its PostgreSQL follows a primary that is there and is no member in this store. */
    public boolean followsOutside() {
        return fields.containsKey(OUTSIDE);
    }

    /** And not of Patroni, whose agents honour modes that ours do not yet. */
    public boolean isOfThisProgram() {
        return fields.containsKey("regent_version");
    }

    /** By its own account its PostgreSQL does not run. */
    public boolean saysDown() {
        return isDown(state());
    }

    /** Whether a state, as Patroni words it, says that no PostgreSQL runs. */
    public static boolean isDown(String state) {
        return state.equals("stopped") || state.equals("crashed") || state.equals("start failed");
    }

    public boolean hasData() {
        return !role().equals("uninitialized");
    }

    /** This member is making a new cluster. */
    public boolean isInitializing() {
        return state().equals("initializing new cluster")
                || state().equals("running custom bootstrap script")
                || state().equals("starting after custom bootstrap");
    }

    public Optional<Lsn> position() {
        return number("xlog_location").map(Lsn::new);
    }

    public Optional<Lsn> replayed() {
        return number("replay_lsn").map(Lsn::new);
    }

    public Optional<Lsn> received() {
        return number("receive_lsn").map(Lsn::new);
    }

    public Optional<Timeline> timeline() {
        return Timeline.of(fields.get("timeline"));
    }

    public Optional<String> replicationState() {
        return text("replication_state");
    }

    /** Published as false between a promotion and the first checkpoint after it. */
    public boolean checkpointedAfterPromotion() {
        return !Boolean.FALSE.equals(fields.get("checkpoint_after_promote"));
    }

    public Tags tags() {
        if (!(fields.get("tags") instanceof Map<?, ?> map)) {
            return Tags.NONE;
        }
        Map<String, Object> tags = new LinkedHashMap<>();
        map.forEach((k, v) -> tags.put(k.toString(), v));
        return new Tags(tags);
    }

    /** Where to stream from it, if it says so understandably. */
    public Optional<Upstream> asUpstream() {
        return connUrl().flatMap(url -> {
            try {
                // Patroni writes a database's name as it is.
                URI uri = URI.create(url.replace(" ", "%20"));
                String path = uri.getPath() == null ? "" : uri.getPath();
                String database = path.length() > 1 ? path.substring(1) : "postgres";
                return HostAndPort.of(uri, 5432).map(at -> new Upstream(name, at.host(), at.port(), database));
            } catch (IllegalArgumentException notAUrl) {
                return Optional.empty();
            }
        });
    }

    private Optional<String> text(String key) {
        return Optional.ofNullable(fields.get(key)).map(Object::toString);
    }

    private Optional<Long> number(String key) {
        return fields.get(key) instanceof Number n ? Optional.of(n.longValue()) : Optional.empty();
    }
}

package org.pgregent.core.agent;

import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Evidence;
import org.pgregent.core.model.Floors;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.WalEnd;
import org.pgregent.core.port.Postgres;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Keeps the {@link Evidence} up to date and saved. Used only by the HA loop thread. */
final class EvidenceKeeper {

    private static final Logger LOG = LoggerFactory.getLogger(EvidenceKeeper.class);

    private final Postgres postgres;
    private final String basePath;
    private Evidence evidence;
    private Optional<WalEnd> published = Optional.empty();
    private boolean outdated;

    /** Loads the saved evidence, unless it was saved under another scope or namespace. */
    EvidenceKeeper(Postgres postgres, String basePath) {
        this.postgres = postgres;
        this.basePath = basePath;
        this.evidence = postgres.savedEvidence()
                .flatMap(Json::object)
                .filter(fields -> basePath.equals(fields.get("path")))
                .map(Evidence::of)
                .orElse(Evidence.NONE);
    }

    /**
     * Updates the saved evidence from the DCS keys that were just read. Returns the cluster state for the HA rules,
     * corrected by the evidence if the DCS has lost data.
     */
    ClusterView correct(ClusterView dcs, NodeView node) {
        Evidence next = evidence.updated(dcs, published, node);
        published = dcs.primaryEnd();
        if (!next.equals(evidence)) {
            Map<String, Object> fields = new TreeMap<>(next.fields());
            fields.put("path", basePath);
            postgres.saveEvidence(Json.spaced(fields));
            evidence = next;
        }
        Evidence valid = evidence.validFor(dcs);
        boolean behind = dcs.isBehind(valid.floors());
        if (behind && !outdated) {
            LOG.warn(
                    "The DCS has returned to an earlier state:"
                            + " it records the primary's WAL position as {}, but this node has already seen {}."
                            + " Its /leader and /sync keys are not trusted until a primary has written them again",
                    published.orElseThrow(),
                    evidence.floors().last().orElseThrow().primaryEnd());
        }
        outdated = behind;
        return dcs.correctedBy(valid, node);
    }

    /** Returns the REST API URLs of the nodes that have been members. */
    Map<String, String> members() {
        return evidence.members();
    }

    /** Returns this node's saved {@link Floors} if the DCS has returned to an earlier state, and otherwise empty. */
    Optional<Floors> lostFloors() {
        return outdated ? Optional.of(evidence.floors()) : Optional.empty();
    }
}

package org.pgregent.operations.generation;

import java.io.IOException;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.GenerationView;
import org.pgregent.core.model.GenerationView.Step;
import org.pgregent.core.model.GenerationView.Work;

/** The text of {@link StateEntry#GENERATION_WORK}: this node's last step in a restore or an upgrade of the cluster. */
public record WorkRecord(String text) {
    static final WorkRecord EMPTY = new WorkRecord("{}");

    /** The step is {@link Step#UNKNOWN} if this version cannot read the text. */
    public Work work() {
        return Json.object(text)
                .flatMap(fields -> GenerationView.of(fields).work())
                .orElse(Work.unreadable("it names no step"));
    }

    /**
     * Returns this record updated to {@code next}. Fields that only a later version of pgregent knows are preserved.
     */
    WorkRecord with(Work next) {
        Map<String, Object> fields = new TreeMap<>(Json.object(text).orElse(Map.of()));
        fields.putAll(new GenerationView(Optional.empty(), Optional.of(next)).fields());
        return new WorkRecord(Json.spaced(fields) + "\n");
    }

    /**
     * Returns whether this node keeps the old PostgreSQL version after an upgrade. Throws if the record is unreadable.
     */
    public boolean isHeld() throws IOException {
        Work work = work();
        if (work.step() == Step.UNKNOWN) {
            throw new IOException("this node's record of a restore or an upgrade cannot be read (" + work.text()
                    + "): install the latest version of pgregent");
        }
        return work.step() == Step.HOLD;
    }

    /**
     * Returns this record with its step reset to CONVERT. A standby that has kept the old version then undoes the
     * upgrade, as if the upgrade had been aborted.
     */
    public WorkRecord returningToOldVersion() {
        Work held = work();
        return with(new Work(
                held.change(), Step.CONVERT, held.state(), held.data(), held.usesDataDirectory(), held.text()));
    }
}

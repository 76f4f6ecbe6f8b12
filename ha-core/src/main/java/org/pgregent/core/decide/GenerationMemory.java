package org.pgregent.core.decide;

import java.util.Optional;
import org.pgregent.core.model.Versioned;

/**
 * The version of the /regent_generation key, and when this node first saw that version. Each node measures time limits
 * from that moment, so the nodes' clocks need not agree.
 */
public record GenerationMemory(Optional<String> version, long sinceNanos) implements Memory.Part {
    static final GenerationMemory NONE = new GenerationMemory(Optional.empty(), 0);

    GenerationMemory updated(Situation s) {
        Optional<String> seen = s.cluster().generationKey().map(Versioned::version);
        return seen.equals(version) ? this : new GenerationMemory(seen, s.now().monotonicNanos());
    }
}

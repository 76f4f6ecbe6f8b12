package org.pgregent.core.decide;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.pgregent.core.model.TaskKind;

class ActionTest {

    @Test
    void everyTaskHasItsOwnKind() {
        assertThat(Action.Task.class.getPermittedSubclasses())
                .containsExactlyInAnyOrderElementsOf(Action.Task.KINDS.keySet());
        assertThat(Action.Task.KINDS.values()).containsExactlyInAnyOrder(TaskKind.values());
    }
}

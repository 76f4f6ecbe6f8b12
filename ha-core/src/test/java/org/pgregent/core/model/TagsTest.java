package org.pgregent.core.model;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Map;
import org.junit.jupiter.api.Test;

class TagsTest {

    @Test
    void priorityZeroIsKeptIfNofailoverIsFalse() {
        Tags both = new Tags(Map.of("nofailover", false, "failover_priority", 0));
        assertThat(both.noFailover()).isFalse();
        assertThat(both.failoverPriority()).isZero();
        assertThat(new Tags(Map.of("failover_priority", 0)).noFailover()).isTrue();
        assertThat(Tags.NONE.failoverPriority()).isEqualTo(1);
    }
}

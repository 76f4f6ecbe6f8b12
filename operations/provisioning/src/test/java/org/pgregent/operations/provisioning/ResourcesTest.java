package org.pgregent.operations.provisioning;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class ResourcesTest {

    @Test
    void theSettingsSuitTheSmallestNode() {
        Resources shared =
                new Resources(64L << 30, 10L << 30, true).sharedWith(new Resources(1L << 30, 1L << 40, false));
        assertThat(shared.parameters(true))
                .containsEntry("shared_buffers", "192MB")
                .containsEntry("max_wal_size", "1024MB")
                .doesNotContainKey("shared_preload_libraries");
        assertThat(shared.parameters(false))
                .doesNotContainKeys("shared_buffers", "log_line_prefix")
                .containsEntry("max_slot_wal_keep_size", "2560MB");
    }
}

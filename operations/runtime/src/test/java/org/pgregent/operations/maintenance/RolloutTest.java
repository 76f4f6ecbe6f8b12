package org.pgregent.operations.maintenance;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.pgregent.admin.model.AdminException;

class RolloutTest {

    private final FakeSet set = new FakeSet();

    @Test
    void theLeaderIsReplacedLastAfterOneSwitchover() throws AdminException, InterruptedException {
        roll();
        assertThat(set.steps).containsExactly("delete p0", "delete p2", "switchover p1", "delete p1");
    }

    @Test
    void aLeaderThatIsUpToDateStays() throws AdminException, InterruptedException {
        set.outdated.remove("p1");
        roll();
        assertThat(set.steps).containsExactly("delete p0", "delete p2");
    }

    @Test
    void aNewPodThatDoesNotStreamStopsTheRollout() {
        set.templateWorks = false;
        assertThatThrownBy(this::roll).hasMessageContaining("p0 is not ready or not streaming");
        assertThat(set.steps).containsExactly("delete p0");
    }

    @Test
    void aBrokenReplicaIsReplacedFirst() throws AdminException, InterruptedException {
        set.streaming.remove("p2");
        roll();
        assertThat(set.steps).startsWith("delete p2", "delete p0");
    }

    @Test
    void nothingIsDeletedInPause() {
        set.paused = true;
        assertThatThrownBy(this::roll).hasMessageContaining("paused");
        assertThat(set.steps).isEmpty();
    }

    @Test
    void nothingIsDeletedWithoutALeader() {
        set.leader = Optional.empty();
        assertThatThrownBy(this::roll).hasMessageContaining("no running leader");
        assertThat(set.steps).isEmpty();
    }

    private void roll() throws AdminException, InterruptedException {
        new Rollout(set, step -> {}).run(Duration.ZERO, Duration.ZERO);
    }

    private static final class FakeSet implements Nodes {
        final List<String> names = List.of("p0", "p1", "p2");
        final Set<String> outdated = new HashSet<>(names);
        final Set<String> streaming = new HashSet<>(Set.of("p0", "p2"));
        final List<String> steps = new ArrayList<>();
        Optional<String> leader = Optional.of("p1");
        boolean templateWorks = true;
        boolean paused;

        @Override
        public List<Node> nodes() {
            return names.stream()
                    .map(name -> new Node(name, outdated.contains(name), true))
                    .toList();
        }

        @Override
        public Members members(String pod) {
            return new Members(leader, streaming, paused);
        }

        @Override
        public void renew(String pod) {
            steps.add("delete " + pod);
            outdated.remove(pod);
            if (templateWorks) {
                streaming.add(pod);
            } else {
                streaming.remove(pod);
            }
        }

        @Override
        public String activity() {
            return "Replacing";
        }

        @Override
        public void switchOver(String from) {
            steps.add("switchover " + from);
            leader = Optional.of("p0");
        }
    }
}

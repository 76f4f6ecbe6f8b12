package org.pgregent.ctl;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.io.StringReader;
import java.nio.charset.StandardCharsets;
import java.time.Clock;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.console.Terminal;
import org.pgregent.ctl.rollout.Nodes;
import org.pgregent.ctl.rollout.Rollout;

class RolloutTest {

    private final FakeSet set = new FakeSet();

    @Test
    void theLeaderIsReplacedLastAfterOneSwitchover() throws CtlException {
        roll();
        assertThat(set.steps).containsExactly("delete p0", "delete p2", "switchover p1", "delete p1");
    }

    @Test
    void aLeaderThatIsUpToDateStays() throws CtlException {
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
    void aBrokenReplicaIsReplacedFirst() throws CtlException {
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

    private void roll() throws CtlException {
        PrintStream unread = new PrintStream(new ByteArrayOutputStream(), true, StandardCharsets.UTF_8);
        new Rollout(set, new Terminal(new StringReader(""), unread, unread, false, Clock.systemUTC()))
                .run(Duration.ZERO, Duration.ZERO);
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

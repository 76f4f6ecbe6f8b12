package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.BiFunction;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.GenerationView;

/** Restores and upgrades under faults. {@code bin/simulate --generations} runs more seeds. */
@Tag("simulator")
class GenerationTest {
    private static Simulation of(long seed) {
        return SimulationTest.of(seed).replacingData(true);
    }

    @Test
    void anyNodeMayFailAtAnyStep() {
        Set<String> seen = new TreeSet<>();
        Optional<Simulation.Result> failed =
                new Runs(2, seed -> of(seed).run()).untilFirstFailure(1, 30, result -> seen.addAll(result.rules()));
        assertThat(failed).as(() -> failed.orElseThrow().report(80)).isEmpty();
        assertThat(seen).contains("commit of RESTORE", "commit of UPGRADE", "commit of BACK");
    }

    @Test
    void aNodeThatKeepsItsFormerDataIsDetected() {
        assertDetected(
                Invariant.ONE_GENERATION,
                (cluster, view) -> cluster.generationKey().isEmpty()
                        ? view
                        : new GenerationView(cluster.generation(), view.work().filter(work -> cluster.change()
                                .isUndecided())));
    }

    @Test
    void aCommitWithoutASecondCopyIsDetected() {
        assertDetected(
                Invariant.GENERATION_ON_TWO,
                (cluster, view) -> new GenerationView(
                        view.own(),
                        view.work()
                                .map(work -> new GenerationView.Work(
                                        work.change(),
                                        work.step(),
                                        work.state(),
                                        work.data().or(() -> cluster.members().stream()
                                                .flatMap(member -> member
                                                        .generation()
                                                        .flatMap(other -> other.workFor(work.change()))
                                                        .flatMap(GenerationView.Work::data)
                                                        .stream())
                                                .findFirst()),
                                        work.usesDataDirectory(),
                                        work.text()))));
    }

    /** Lets the agents see something else than what their disks have. */
    private static void assertDetected(String invariant, BiFunction<ClusterView, GenerationView, GenerationView> lie) {
        Mutant mutant = Mutant.world(
                "misreports-its-generation", invariant, "a node misreports its data", cluster -> cluster.nodes()
                        .forEach(node -> node.generations().report = view -> lie.apply(
                                new ClusterLayout(SimCluster.BASE)
                                        .parse(cluster.dcs().readAll(SimCluster.BASE), 0),
                                view)));
        assertThat(new Runs(2, seed -> of(seed).with(mutant).run()).untilFirst(1, 100, mutant::isFoundIn, result -> {}))
                .isPresent();
    }
}

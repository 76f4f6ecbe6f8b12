package org.pgregent.soak;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.pgregent.soak.cluster.Choices;
import org.pgregent.soak.fault.Fault;
import org.pgregent.soak.operation.OperationType;

class StepTest {

    @Test
    void thePrintedStepsRepeatTheChosenOnes() {
        Planner planner = new Planner(new Choices(1));
        for (int i = 0; i < 500; i++) {
            Step step = planner.next(List.of(OperationType.values()), List.of());
            assertThat(Step.parse(step.toString(), 0)).isEqualTo(step);
        }
    }

    @Test
    void aMisspelledStepIsNamed() {
        for (String text : List.of("", "bakup", "backup+loose", "lose+reboot", "backup+drill", "backup:x")) {
            assertThatThrownBy(() -> Step.parse(text, 0)).hasMessageStartingWith("'" + text + "' is not");
        }
    }

    @Test
    void theHelpListsAllOperationsAndFaults() throws IOException {
        String help = Files.readString(Path.of("../../bin/soak")).replaceAll("\\s+", " ");
        assertThat(help).contains(labels(OperationType.values()), labels(Fault.values()));
    }

    private static String labels(Enum<?>[] constants) {
        return Stream.of(constants).map(Step::label).collect(Collectors.joining(", "));
    }
}

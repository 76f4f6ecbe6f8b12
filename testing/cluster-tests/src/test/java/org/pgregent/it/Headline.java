package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.atomic.AtomicReference;
import org.pgregent.launcher.demo.DemoNode;

/** Checks the first line of {@code regentctl health}. */
final class Headline {

    private Headline() {}

    /** The check of every test in which writes stay away. {@code cause} is a pattern for a part of the line. */
    static void awaitDown(ClusterHarness harness, DemoNode node, String cause) throws Exception {
        assertThat(await(
                        harness,
                        node,
                        2,
                        "DOWN: no node (accepts writes|has accepted writes for \\d+ \\w+)\\. .*(" + cause + ").*"))
                .doesNotContain("no commit is lost", "fails now");
    }

    /** Returns the whole output, once its first line matches. */
    static String await(ClusterHarness harness, DemoNode node, int exit, String line) throws Exception {
        AtomicReference<String> output = new AtomicReference<>("");
        harness.await("health to say " + line, () -> {
            CtlProgram.Result result = CtlProgram.viaDcs(node, "", "health");
            if (!output.getAndSet(result.stdout()).equals(result.stdout())) {
                System.out.println("health on " + node.name() + ": " + result.stdout() + result.stderr());
            }
            assertThat(result.stdout()).doesNotContain("reinit", "CLUSTER", "Exception");
            return result.exit() == exit && result.stdout().matches("(" + line + ")\n(?s).*");
        });
        return output.get();
    }
}

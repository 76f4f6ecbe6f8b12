package org.pgregent.operations.provisioning;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import org.pgregent.config.ClientConfig;
import org.pgregent.core.cluster.RecoveryJson;
import org.pgregent.core.cluster.RecoveryProof;
import org.pgregent.core.model.QuorumRecovery;
import org.pgregent.core.model.RecoveryNotice;

/** The records of {@code regent recover} in a quorum's data directory, which only the user postgres touches. */
public record RecoveryRecords(Path directory) {

    public static RecoveryRecords of(ClientConfig config) throws SetupException {
        return new RecoveryRecords(Path.of(LocalMachine.text(config, "zookeeper.embedded.data_dir")));
    }

    /**
     * Returns the completed recoveries, oldest first. A recovery replaces the quorum's secret, so a record that is
     * signed with the current {@code quorumSecret} comes from an interrupted recovery and is omitted.
     */
    public List<QuorumRecovery> history(String quorumSecret) throws IOException, InterruptedException {
        return recorded().stream()
                .filter(recovery -> !RecoveryProof.isSignedWith(quorumSecret, recovery.notice()))
                .toList();
    }

    /**
     * Deletes the records of interrupted recoveries. Once the quorum's secret has changed, they could no longer be
     * distinguished from completed recoveries.
     */
    void forgetInterrupted(String quorumSecret) throws IOException, InterruptedException {
        List<QuorumRecovery> completed = history(quorumSecret);
        if (!completed.equals(recorded())) {
            save(completed);
        }
    }

    private List<QuorumRecovery> recorded() throws IOException, InterruptedException {
        return read(RecoveryJson.HISTORY_FILE, RecoveryJson::parseHistory).orElse(List.of());
    }

    /**
     * Returns the notice that 'regent recover' has continued the cluster without this node. A notice counts only if it
     * is signed with {@code quorumSecret}.
     */
    public Optional<RecoveryNotice> removal(String quorumSecret) throws IOException, InterruptedException {
        return read(RecoveryJson.REMOVAL_FILE, RecoveryJson::parseNotice)
                .filter(notice -> RecoveryProof.isSignedWith(quorumSecret, notice));
    }

    public void save(List<QuorumRecovery> history) throws IOException, InterruptedException {
        byte[] text = RecoveryJson.text(history).getBytes(StandardCharsets.UTF_8);
        LocalMachine.postgres().write(directory.resolve(RecoveryJson.HISTORY_FILE), text);
    }

    private <T> Optional<T> read(String name, Function<String, Optional<T>> parser)
            throws IOException, InterruptedException {
        Path file = directory.resolve(name);
        if (Files.notExists(file)) {
            return Optional.empty();
        }
        Optional<T> content = parser.apply(LocalMachine.postgres()
                .run(List.of("cat", file.toString()), new byte[0])
                .output());
        if (content.isEmpty()) {
            throw new SetupException(file + " is unreadable or damaged: give it to the user postgres, or delete it");
        }
        return content;
    }
}

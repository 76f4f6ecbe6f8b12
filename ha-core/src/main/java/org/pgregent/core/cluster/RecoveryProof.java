package org.pgregent.core.cluster;

import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.time.Instant;
import java.util.HexFormat;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.RecoveryNotice;

/**
 * Signs and verifies a {@link RecoveryNotice}. The key is the quorum secret that the recovery replaces. The removed
 * machines can therefore verify the notice, but cannot sign one that the survivor accepts.
 */
public final class RecoveryProof {

    private static final String ALGORITHM = "HmacSHA256";

    private RecoveryProof() {}

    public static RecoveryNotice sign(String quorumSecret, NodeName survivor, int serverId, Instant time) {
        try {
            Mac mac = Mac.getInstance(ALGORITHM);
            // The prefix keeps these signatures apart from those that the quorum's servers make with the same secret.
            mac.init(new SecretKeySpec(bytes("regent recover " + quorumSecret), ALGORITHM));
            byte[] signature = mac.doFinal(bytes(time + " " + serverId + " " + survivor));
            return new RecoveryNotice(survivor, serverId, time, HexFormat.of().formatHex(signature));
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("this JDK lacks " + ALGORITHM, e);
        }
    }

    public static boolean isSignedWith(String quorumSecret, RecoveryNotice notice) {
        String expected = sign(quorumSecret, notice.survivor(), notice.serverId(), notice.time())
                .proof();
        // Constant-time comparison, against timing attacks.
        return MessageDigest.isEqual(bytes(expected), bytes(notice.proof()));
    }

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }
}

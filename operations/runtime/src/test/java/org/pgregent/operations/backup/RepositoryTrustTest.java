package org.pgregent.operations.backup;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class RepositoryTrustTest {

    private static boolean isNew(String... options) {
        return RepositoryTrust.hasNewSecrets(
                List.of(options), List.of("repo1-path=/old", "repo1-s3-key-secret=stolen", "repo1-cipher-pass=stolen"));
    }

    @Test
    void everySecretMustBeNew() {
        assertThat(isNew("repo1-s3-key-secret=new", "repo1-cipher-pass=new")).isTrue();
        assertThat(isNew("repo1-s3-key-secret=stolen", "repo1-cipher-pass=new")).isFalse();
        assertThat(isNew("repo1-s3-key-secret=new", "repo1-cipher-pass=stolen")).isFalse();
        assertThat(isNew("repo1-path=/new")).isFalse();
    }

    @Test
    void newKeysNeedANewPassphrase() {
        assertThat(isNew("repo1-s3-key-secret=new")).isFalse();
        assertThat(isNew("repo1-cipher-pass=new")).isTrue();
    }

    @Test
    void secretsAreNotNewIfTheFormerOnesAreForgotten() {
        assertThat(RepositoryTrust.hasNewSecrets(List.of("repo1-cipher-pass=stolen"), List.of()))
                .isFalse();
    }
}

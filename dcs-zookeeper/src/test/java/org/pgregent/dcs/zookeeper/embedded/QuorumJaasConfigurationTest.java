package org.pgregent.dcs.zookeeper.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Map;
import javax.security.auth.login.AppConfigurationEntry;
import javax.security.auth.login.AppConfigurationEntry.LoginModuleControlFlag;
import javax.security.auth.login.Configuration;
import org.junit.jupiter.api.Test;

class QuorumJaasConfigurationTest {

    /** The JAAS configuration is global, and an embedding application may need it for Kafka or Kerberos. */
    @Test
    void theEntriesOfTheApplicationSurviveTheStartAndRestartOfAServer() {
        AppConfigurationEntry[] kafka = {new AppConfigurationEntry("Plain", LoginModuleControlFlag.REQUIRED, Map.of())};
        Configuration before = Configuration.getConfiguration();
        try {
            Configuration.setConfiguration(new Configuration() {
                @Override
                public AppConfigurationEntry[] getAppConfigurationEntry(String name) {
                    return name.equals("KafkaClient") ? kafka : null;
                }
            });

            QuorumJaasConfiguration.install("first");
            QuorumJaasConfiguration.install("second");

            Configuration installed = Configuration.getConfiguration();
            assertThat(installed.getAppConfigurationEntry("KafkaClient")).isSameAs(kafka);
            assertThat(installed
                            .getAppConfigurationEntry(QuorumJaasConfiguration.LEARNER)[0]
                            .getOptions()
                            .get("password"))
                    .isEqualTo("second");
        } finally {
            Configuration.setConfiguration(before);
        }
    }
}

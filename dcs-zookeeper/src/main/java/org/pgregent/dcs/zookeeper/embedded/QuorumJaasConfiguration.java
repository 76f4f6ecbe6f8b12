package org.pgregent.dcs.zookeeper.embedded;

import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.Base64;
import java.util.Map;
import javax.security.auth.login.AppConfigurationEntry;
import javax.security.auth.login.AppConfigurationEntry.LoginModuleControlFlag;
import javax.security.auth.login.Configuration;
import org.apache.zookeeper.server.auth.DigestLoginModule;

/**
 * The JAAS configuration with which the embedded servers authenticate to each other. It uses DIGEST-MD5, so the
 * password is never transmitted. Other JAAS entries are delegated to the previous configuration.
 */
final class QuorumJaasConfiguration extends Configuration {

    static final String SERVER = "PgregentQuorumServer";
    static final String LEARNER = "PgregentQuorumLearner";
    static final String SUPER = "super";
    private static final String USER = "peer";

    private final Configuration others;
    private final String password;

    private QuorumJaasConfiguration(Configuration others, String password) {
        this.others = others;
        this.password = password;
    }

    /** Returns the password digest of ZooKeeper's user {@code super}, who alone may reconfigure the ensemble. */
    static String superDigest(EmbeddedSettings settings) {
        try {
            String login = SUPER + ":" + settings.adminPassword();
            byte[] hash = MessageDigest.getInstance("SHA1").digest(login.getBytes(StandardCharsets.UTF_8));
            return SUPER + ":" + Base64.getEncoder().encodeToString(hash);
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("this JVM does not provide SHA1", e);
        }
    }

    static void install(String password) {
        Configuration present = Configuration.getConfiguration();
        Configuration others = present instanceof QuorumJaasConfiguration former ? former.others : present;
        Configuration.setConfiguration(new QuorumJaasConfiguration(others, password));
    }

    @Override
    public AppConfigurationEntry[] getAppConfigurationEntry(String name) {
        return switch (name) {
            case SERVER -> entry(Map.of("user_" + USER, password));
            case LEARNER -> entry(Map.of("username", USER, "password", password));
            default -> others.getAppConfigurationEntry(name);
        };
    }

    private static AppConfigurationEntry[] entry(Map<String, String> options) {
        return new AppConfigurationEntry[] {
            new AppConfigurationEntry(DigestLoginModule.class.getName(), LoginModuleControlFlag.REQUIRED, options)
        };
    }
}

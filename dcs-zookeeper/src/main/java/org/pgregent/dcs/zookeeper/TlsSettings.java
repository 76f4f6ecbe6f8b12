package org.pgregent.dcs.zookeeper;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;
import org.pgregent.dcs.spi.SettingsReader;
import org.pgregent.host.tls.ReloadingTls;
import org.pgregent.host.tls.TlsFiles;

/** The TLS settings for ZooKeeper; {@code at} names the configuration section in error messages. */
public record TlsSettings(String at, TlsFiles files) {

    /** Parses the settings and tries to load the files. Reports a problem and returns empty if they are unusable. */
    public static Optional<TlsSettings> parse(SettingsReader in) {
        Optional<Path> cacert = in.path("cacert");
        Optional<Path> cert = in.path("cert");
        Optional<Path> key = in.path("key");
        if (cert.isEmpty() && key.isPresent()) {
            in.problem("key", "is set without a certificate", "specify the certificate in " + in.section() + ".cert");
            return Optional.empty();
        }
        in.rejectBlank("verify");
        TlsFiles files = new TlsFiles(cacert, cert, key, in.verbatim("key_password"), in.flag("verify"));
        boolean usable =
                isUsable(in, "cacert", new TlsFiles(cacert, Optional.empty(), Optional.empty(), Optional.empty(), true))
                        && isUsable(in, key.isPresent() ? "key" : "cert", files);
        return usable ? Optional.of(new TlsSettings(in.section(), files)) : Optional.empty();
    }

    private static boolean isUsable(SettingsReader in, String key, TlsFiles files) {
        try {
            ReloadingTls.of(files);
            return true;
        } catch (IOException e) {
            in.problem(
                    key,
                    "cannot be used: " + e.getMessage(),
                    "specify PEM files that the agent's user can read; an encrypted key needs " + in.section()
                            + ".key_password");
            return false;
        }
    }

    /** Omits the key password, because the result appears in logs. */
    @Override
    public String toString() {
        return files.toString();
    }
}

package org.pgregent.launcher.setup;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.GeneralSecurityException;
import java.security.cert.X509Certificate;
import java.util.List;
import java.util.Optional;
import org.pgregent.dcs.spi.tls.PemFile;
import org.pgregent.launcher.config.ClientConfig;
import org.pgregent.launcher.config.schema.ConfigException;
import org.pgregent.launcher.security.AsUser;
import picocli.CommandLine.Command;

@Command(
        name = "renew",
        description = {
            "Renews this node's TLS certificate for five years.",
            "",
            "Run it on each node, in any order. Nothing is restarted, and open connections stay open.",
            ""
        })
public final class RenewCommand extends SetupCommand {

    @Override
    void run() throws IOException, GeneralSecurityException, ConfigException, InterruptedException {
        ClientConfig config = config();
        Authority ca = Authority.read(configDir);
        Path file = configDir.resolve(NodeFiles.CERTIFICATE);
        X509Certificate renewed = ca.renew(PemFile.read(file).certificates().get(0));
        Path next = configDir.resolve(NodeFiles.CERTIFICATE + ".new");
        Files.deleteIfExists(next);
        NodeFiles.create(next, Authority.pem(renewed));
        NodeFiles.shareWithPostgres(next);
        Files.move(next, file, StandardCopyOption.ATOMIC_MOVE);
        System.out.println(file + " is valid until " + Authority.expiry(renewed) + ", and the CA until "
                + Authority.expiry(ca.certificate()) + ".");

        // The agent notices the new file by itself, but PostgreSQL reads it only at a reload.
        Optional<String> data = config.text("postgresql.data_dir")
                .filter(directory -> Files.exists(Path.of(directory, "postmaster.pid")));
        if (data.isPresent()) {
            String pgCtl = Path.of(config.text("postgresql.bin_dir").orElse(""), "pg_ctl")
                    .toString();
            AsUser.Result result = postgres().run(List.of(pgCtl, "reload", "-D", data.get()), new byte[0]);
            if (result.code() != 0) {
                throw new SetupException("PostgreSQL was not reloaded ("
                        + result.output().strip() + "): if it is running, execute SELECT pg_reload_conf()");
            }
        }
    }
}

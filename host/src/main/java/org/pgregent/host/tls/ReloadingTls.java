package org.pgregent.host.tls;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.security.GeneralSecurityException;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.X509ExtendedKeyManager;
import javax.net.ssl.X509ExtendedTrustManager;
import org.jspecify.annotations.Nullable;

/**
 * Provides TLS from PEM files and reloads them when they change. Each handshake checks the attributes of the configured
 * files (at most three). If the new files are invalid, for example half written, a warning is logged and the previous
 * ones stay in use. Established connections are not affected. This class is thread-safe.
 */
public final class ReloadingTls {

    private static final System.Logger LOG = System.getLogger(ReloadingTls.class.getName());

    /** The file attributes that reveal a replaced file, or a symbolic link that now points to another file. */
    private record Stamp(@Nullable Object file, long modified, long size) {}

    private record Loaded(Optional<Identity> identity, X509ExtendedTrustManager trust, SSLContext context) {}

    private final TlsFiles files;
    private final SSLContext context;
    private final ReloadingKeyManager keys =
            new ReloadingKeyManager(() -> current().identity());
    private final ReloadingTrustManager trust =
            new ReloadingTrustManager(() -> current().trust());
    private Map<Path, Stamp> seen;
    private Loaded loaded;
    private boolean failed;
    private volatile boolean reloads = true;

    private ReloadingTls(TlsFiles files) throws IOException, GeneralSecurityException {
        this.files = files;
        this.seen = stamps();
        this.loaded = load();
        this.context = ReloadingContext.of(() -> current().context());
    }

    /**
     * Loads the files and returns an instance that reloads them when they change.
     *
     * @throws IOException if a file is missing or invalid; the message names the file
     */
    public static ReloadingTls of(TlsFiles files) throws IOException {
        try {
            return new ReloadingTls(files);
        } catch (GeneralSecurityException e) {
            throw new IOException("could not initialize TLS with this JDK", e);
        }
    }

    /** Returns a context that never reloads the files, so that the caller may delete them afterwards. */
    public static SSLContext readOnce(TlsFiles files) throws IOException {
        ReloadingTls tls = of(files);
        tls.reloads = false;
        return tls.context();
    }

    /** Returns the context for both clients and servers. It remains valid when the TLS files are reloaded. */
    public SSLContext context() {
        return context;
    }

    public X509ExtendedKeyManager keyManager() {
        return keys;
    }

    public X509ExtendedTrustManager trustManager() {
        return trust;
    }

    private synchronized Loaded current() {
        Map<Path, Stamp> now = stamps();
        boolean changed = !now.equals(seen);
        // Try again after a failure, because correcting a file's owner or mode does not change its stamp.
        if (reloads && (changed || failed)) {
            seen = now;
            failed = true;
            try {
                loaded = load();
                failed = false;
                LOG.log(System.Logger.Level.INFO, "Reloaded the TLS files {0} because they changed", now.keySet());
            } catch (IOException | GeneralSecurityException e) {
                LOG.log(
                        changed ? System.Logger.Level.WARNING : System.Logger.Level.DEBUG,
                        "Could not reload the changed TLS files; the previous certificates stay in use: {0}",
                        e.getMessage());
            }
        }
        return loaded;
    }

    private Loaded load() throws IOException, GeneralSecurityException {
        Optional<Identity> identity = files.certificates().isEmpty()
                ? Optional.empty()
                : Optional.of(Identity.read(
                        files.certificates().get(),
                        files.key().orElseGet(files.certificates()::get),
                        files.keyPassword()));
        SSLContext fresh = SSLContext.getInstance("TLS");
        fresh.init(new KeyManager[] {keys}, new TrustManager[] {trust}, null);
        return new Loaded(
                identity, files.verify() ? TrustManagers.forCaFile(files.trusted()) : TrustManagers.trustAll(), fresh);
    }

    private Map<Path, Stamp> stamps() {
        Map<Path, Stamp> stamps = new HashMap<>();
        Stream.of(files.trusted(), files.certificates(), files.key())
                .flatMap(Optional::stream)
                .forEach(path -> stamps.put(path, stamp(path)));
        return stamps;
    }

    private static Stamp stamp(Path path) {
        try {
            BasicFileAttributes attributes = Files.readAttributes(path, BasicFileAttributes.class);
            return new Stamp(
                    attributes.fileKey(),
                    attributes.lastModifiedTime().to(java.util.concurrent.TimeUnit.NANOSECONDS),
                    attributes.size());
        } catch (IOException missing) {
            return new Stamp(null, 0, -1);
        }
    }
}

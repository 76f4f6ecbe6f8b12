package org.pgregent.dcs.kubernetes;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.dataformat.yaml.YAMLMapper;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import javax.net.ssl.SSLContext;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.host.tls.ReloadingTls;
import org.pgregent.host.tls.TlsFiles;

/** The address of the API server and the credentials, from the pod's service account or from a kubeconfig file. */
record ApiAccess(URI server, SSLContext tls, Token token, boolean inPod) {

    static final Path SERVICE_ACCOUNT = Path.of("/var/run/secrets/kubernetes.io/serviceaccount");

    /** Supplies the bearer token for each request, because the kubelet replaces the token file about hourly. */
    interface Token {
        /** Returns the token, or an empty string if none is configured. */
        String read() throws IOException;
    }

    static ApiAccess find(KubernetesSettings settings, Map<String, String> environment, Path serviceAccount)
            throws DcsRefusedException {
        String host = environment.getOrDefault("KUBERNETES_SERVICE_HOST", "");
        Path token = serviceAccount.resolve("token");
        try {
            if (settings.kubeconfig().isEmpty() && !host.isEmpty() && Files.exists(token)) {
                Path caFile = settings.cacert().orElse(serviceAccount.resolve("ca.crt"));
                TlsFiles files =
                        new TlsFiles(Optional.of(caFile), Optional.empty(), Optional.empty(), Optional.empty(), true);
                return new ApiAccess(
                        https(host, environment.getOrDefault("KUBERNETES_SERVICE_PORT", "443")),
                        ReloadingTls.of(files).context(),
                        () -> Files.readString(token),
                        true);
            }
            String home = environment.getOrDefault("HOME", System.getProperty("user.home"));
            String named = environment.getOrDefault("KUBECONFIG", "").split(":", -1)[0];
            return ofKubeconfig(
                    settings.kubeconfig().orElse(Path.of(named.isEmpty() ? home + "/.kube/config" : named)), settings);
        } catch (IOException | IllegalArgumentException e) {
            throw new DcsRefusedException(
                    "kubernetes: no access to the API server: " + e.getMessage()
                            + "; in a pod set automountServiceAccountToken:"
                            + " true, elsewhere specify a valid file in KUBECONFIG or kubernetes.kubeconfig",
                    e);
        }
    }

    static URI https(String host, String port) {
        return URI.create("https://" + (host.contains(":") ? "[" + host + "]" : host) + ":" + port);
    }

    private static ApiAccess ofKubeconfig(Path file, KubernetesSettings settings) throws IOException {
        JsonNode all;
        try {
            all = new YAMLMapper().readTree(file.toFile());
        } catch (JsonProcessingException mayContainSecrets) {
            throw new IOException(file + " is not valid YAML");
        }
        JsonNode context = named(
                file,
                all,
                "context",
                settings.context().orElse(all.path("current-context").asText()));
        JsonNode cluster = named(file, all, "cluster", context.path("cluster").asText());
        JsonNode user = context.path("user").asText().isEmpty()
                ? context.path("user")
                : named(file, all, "user", context.path("user").asText());
        if (user.hasNonNull("exec") || user.hasNonNull("auth-provider")) {
            throw new IOException("the user in " + file
                    + " authenticates with a plug-in, but only tokens and certificates are supported");
        }
        String server = cluster.path("server").asText().replaceAll("/+$", "");
        // The server URL is logged, so it must not contain a password.
        if (!server.matches("https?://[^@]+") || URI.create(server).getHost() == null) {
            throw new IOException("the server in " + file + " is not of the form https://host:port");
        }
        Token token = user.hasNonNull("tokenFile")
                ? () -> Files.readString(
                        file.resolveSibling(user.path("tokenFile").asText()))
                : () -> user.path("token").asText("");
        return new ApiAccess(URI.create(server), tls(file, cluster, user), token, false);
    }

    private static JsonNode named(Path file, JsonNode all, String kind, String name) throws IOException {
        for (JsonNode each : all.path(kind + "s")) {
            if (each.path("name").asText().equals(name)) {
                return each.path(kind);
            }
        }
        throw new IOException(file + " has no " + kind + " '" + name + "'");
    }

    private static SSLContext tls(Path file, JsonNode cluster, JsonNode user) throws IOException {
        List<Path> temporary = new ArrayList<>();
        try {
            TlsFiles files = new TlsFiles(
                    pem(file, cluster, "certificate-authority", temporary),
                    pem(file, user, "client-certificate", temporary),
                    pem(file, user, "client-key", temporary),
                    Optional.empty(),
                    !cluster.path("insecure-skip-tls-verify").asBoolean());
            return temporary.isEmpty() ? ReloadingTls.of(files).context() : ReloadingTls.readOnce(files);
        } finally {
            for (Path each : temporary) {
                Files.delete(each);
            }
        }
    }

    /** Returns the path of a PEM file. Data embedded in the kubeconfig is written to a private temporary file. */
    private static Optional<Path> pem(Path file, JsonNode section, String key, List<Path> temporary)
            throws IOException {
        if (section.hasNonNull(key + "-data")) {
            Path copy = Files.createTempFile(key, ".pem");
            temporary.add(copy);
            return Optional.of(Files.write(
                    copy,
                    Base64.getMimeDecoder().decode(section.path(key + "-data").asText())));
        }
        return section.hasNonNull(key)
                ? Optional.of(file.resolveSibling(section.path(key).asText()))
                : Optional.empty();
    }
}

package org.pgregent.dcs.etcd;

import io.grpc.NameResolver;
import io.grpc.NameResolverProvider;
import io.grpc.NameResolverRegistry;
import java.net.URI;

/**
 * gRPC's DNS resolver without its proxy detection, which would send the requests to the {@code https.proxyHost} of an
 * application that embeds the agent. jetcd has no option for that. Only targets with our scheme are affected.
 */
final class DirectResolver extends NameResolverProvider {

    private static final String SCHEME = "pgregent-dns";

    static {
        NameResolverRegistry.getDefaultRegistry().register(new DirectResolver());
    }

    private DirectResolver() {}

    static String target(Endpoint server) {
        return SCHEME + ":///"
                + server.authority().replace("%", "%25").replace("[", "%5B").replace("]", "%5D");
    }

    @Override
    public NameResolver newNameResolver(URI target, NameResolver.Args arguments) {
        NameResolver.Args direct =
                arguments.toBuilder().setProxyDetector(server -> null).build();
        return NameResolverRegistry.getDefaultRegistry()
                .asFactory()
                .newNameResolver(URI.create("dns://" + target.getRawPath()), direct);
    }

    @Override
    public String getDefaultScheme() {
        return SCHEME;
    }

    @Override
    protected boolean isAvailable() {
        return true;
    }

    /**
     * Returns the lowest priority, so that this resolver does not become the default for the application's own gRPC
     * channels.
     */
    @Override
    protected int priority() {
        return 0;
    }
}

package org.pgregent.dcs.kubernetes;

import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsProvider;

/** The DCS plug-in for Kubernetes. It uses the same objects and annotations as Patroni. */
public final class KubernetesProvider implements DcsProvider {

    @Override
    public String name() {
        return "kubernetes";
    }

    @Override
    public Duration shortestTtl() {
        return Duration.ofSeconds(4);
    }

    @Override
    public Map<String, Object> defaults() {
        return KubernetesSettings.DEFAULTS;
    }

    @Override
    public Dcs connect(DcsConfig config) throws DcsException {
        KubernetesSettings settings = KubernetesSettings.parse(config.settings());
        ApiAccess access = ApiAccess.find(settings, System.getenv(), ApiAccess.SERVICE_ACCOUNT);
        OwnPod pod = new OwnPod(
                config.nodeName(),
                config.stateDir(),
                access.inPod() ? Optional.of(OwnPod.TERMINATION_LOG) : Optional.empty());
        return new KubernetesDcs(
                new ApiClient(access, settings), new PatroniLayout(settings, pod, config.ttl()), pod, config.ttl());
    }

    /** Does not test API access, because a pod's configuration is usually validated outside the pod. */
    @Override
    public void check(DcsConfig config) throws DcsException {
        KubernetesSettings.parse(config.settings());
    }
}

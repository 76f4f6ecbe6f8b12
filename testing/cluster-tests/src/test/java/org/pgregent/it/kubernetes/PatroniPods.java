package org.pgregent.it.kubernetes;

import static org.junit.jupiter.api.Assumptions.abort;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Runs Patroni instead of pgregent in the pods of examples/kubernetes. No Patroni image is needed, because the pods
 * mount the host's /usr and Patroni installation. Patroni runs under a different uid than pgregent's image uses, so a
 * migration must cope with a change of owner.
 */
public final class PatroniPods {

    private static final String INSTALL = """
            kubectl apply -f examples/kubernetes/passwords.yaml -f examples/kubernetes/access.yaml \\
              -f examples/kubernetes/services.yaml -f examples/kubernetes/config.yaml
            echo postgres:x:101:103::/tmp:/bin/sh >passwd
            chmod a+r passwd
            kubectl create --dry-run=client -f examples/kubernetes/statefulset.yaml -o yaml | sed '/^---/,$d' |
              kubectl patch --local -f - -o yaml --patch "
            spec:
              template:
                spec:
                  securityContext: {runAsUser: 101, runAsGroup: 103, fsGroup: 103}
                  containers:
                    - name: postgres
                      command: [python3, -m, patroni, /etc/pgregent]
                      env:
                        - {name: PYTHONPATH, value: /opt/lib/python3/dist-packages}
                        - {name: PATH, value: '/usr/lib/postgresql/15/bin:/usr/bin:/opt/bin'}
                      volumeMounts:
                        - {name: usr, mountPath: /usr, readOnly: true}
                        - {name: passwd, mountPath: /etc/passwd, readOnly: true}
                        - {name: patroni, mountPath: /opt, readOnly: true}
                  volumes:
                    - {name: usr, hostPath: {path: /usr}}
                    - {name: passwd, hostPath: {path: $PWD/passwd}}
                    - {name: patroni, hostPath: {path: ${XDG_CACHE_HOME:-$HOME/.cache}/pgregent/patroni/usr}}
            " | kubectl create -f -
            kubectl wait --for=create secret/pg --timeout=5m
            """;

    private PatroniPods() {}

    public static Pods install(KubernetesNode node) throws IOException, InterruptedException {
        if (!Files.exists(Path.of("/usr/lib/postgresql/15/bin/postgres"))) {
            System.out.println(
                    "NOT TESTED: the migration from Patroni in Kubernetes, which needs Debian's PostgreSQL 15");
            abort("no PostgreSQL 15");
        }
        node.run(INSTALL);
        return Pods.of(node, "pg");
    }

    /** Removes from the pod template the host mounts that provide Patroni. Pods that already run keep these mounts. */
    static void unmount(KubernetesNode node) throws IOException, InterruptedException {
        node.run("""
                kubectl patch statefulset pg --patch 'spec: {template: {spec: {containers: [{name: postgres, volumeMounts: [
                  {mountPath: /usr, $patch: delete}, {mountPath: /etc/passwd, $patch: delete}]}]}}}'
                """);
    }
}

# The agents run an embedded ZooKeeper as their DCS. The pods wait for the Secret "pgq": see docs/kubernetes.md.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: pgq}
spec:
  replicas: 3
  ordinals: {start: 1} # a pod's ordinal is the ID of its ZooKeeper server
  serviceName: pgq
  podManagementPolicy: Parallel # the ZooKeeper quorum needs all three pods for its first start
  updateStrategy: {type: OnDelete} # `regentctl rollout pgq` replaces the pods, the primary last
  selector:
    matchLabels: {application: pgregent, cluster-name: pgq}
  template:
    metadata:
      labels: {application: pgregent, cluster-name: pgq}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 300 # for the shutdown checkpoint and the switchover
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {application: pgregent, cluster-name: pgq}
      containers:
        - name: postgres
          image: localhost/pgregent:dev
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources:
            requests: {cpu: 250m, memory: 1Gi}
          ports:
            - {name: postgresql, containerPort: 5432}
            - {name: rest, containerPort: 8008}
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: POD_NUMBER, valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}}
            - {name: PATRONI_SUPERUSER_PASSWORD, valueFrom: {secretKeyRef: {name: pgq, key: superuser}}}
            - {name: PATRONI_REPLICATION_PASSWORD, valueFrom: {secretKeyRef: {name: pgq, key: replication}}}
            - {name: PATRONI_RESTAPI_PASSWORD, valueFrom: {secretKeyRef: {name: pgq, key: restapi}}}
            - {name: QUORUM_SECRET, valueFrom: {secretKeyRef: {name: pgq, key: quorum}}}
            - name: PATRONI_CONFIGURATION # Kubernetes fills in the variables above; a password must not contain '
              value: |
                scope: pgq
                name: $(POD)
                zookeeper:
                  embedded:
                    id: $(POD_NUMBER)
                    data_dir: /var/lib/postgresql/quorum
                    secret: '$(QUORUM_SECRET)'
                    servers:
                      1: pgq-1.pgq:2888:3888:2181
                      2: pgq-2.pgq:2888:3888:2181
                      3: pgq-3.pgq:2888:3888:2181
                restapi:
                  listen: 0.0.0.0:8008
                  connect_address: $(POD_IP):8008
                  authentication: {username: admin, password: '$(PATRONI_RESTAPI_PASSWORD)'}
                bootstrap:
                  initdb: [data-checksums, {encoding: UTF8}]
                  dcs: # only for a new cluster; later use `regentctl edit-config`
                    ttl: 30
                    loop_wait: 5
                    retry_timeout: 10
                    synchronous_mode: true
                    failsafe_mode: true
                    postgresql:
                      use_pg_rewind: true
                      pg_hba:
                        - local all all peer
                        - local replication all peer
                        - host all all all scram-sha-256
                        - host replication replicator all scram-sha-256
                postgresql:
                  listen: 0.0.0.0:5432
                  connect_address: $(POD_IP):5432
                  data_dir: /var/lib/postgresql/data # below the mount point, so that the state directory is on the volume, too
                  pgpass: /tmp/pgpass
                  use_unix_socket: true
                  parameters: {unix_socket_directories: /run/postgresql}
                  authentication:
                    superuser: {username: postgres, password: '$(PATRONI_SUPERUSER_PASSWORD)'}
                    replication: {username: replicator, password: '$(PATRONI_REPLICATION_PASSWORD)'}
          startupProbe: # an agent answers only after it has reached the DCS
            httpGet: {path: /liveness, port: rest}
            periodSeconds: 2
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: /liveness, port: rest}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readiness, port: rest}
            periodSeconds: 3
            timeoutSeconds: 3
          volumeMounts:
            - {name: data, mountPath: /var/lib/postgresql}
            - {name: sockets, mountPath: /run/postgresql}
            - {name: tmp, mountPath: /tmp}
            - {name: shm, mountPath: /dev/shm} # the default 64 MB is too small for parallel queries
      volumes:
        - {name: sockets, emptyDir: {}}
        - {name: tmp, emptyDir: {}}
        - {name: shm, emptyDir: {medium: Memory}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: pgq}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {application: pgregent, cluster-name: pgq}

apiVersion: apps/v1
kind: StatefulSet
metadata: {name: pg}
spec:
  replicas: 3
  serviceName: pg
  podManagementPolicy: Parallel # else a pod that waits for the primary would keep the primary's pod from starting
  updateStrategy: {type: OnDelete} # `regentctl rollout pg` replaces the pods, the primary last
  selector:
    matchLabels: {application: pgregent, cluster-name: pg}
  template:
    metadata:
      labels: {application: pgregent, cluster-name: pg}
    spec:
      serviceAccountName: pg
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
                  matchLabels: {application: pgregent, cluster-name: pg}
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
            - {name: PATRONI_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: PATRONI_KUBERNETES_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: PATRONI_KUBERNETES_POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: PATRONI_POSTGRESQL_CONNECT_ADDRESS, value: "$(PATRONI_KUBERNETES_POD_IP):5432"}
            - {name: PATRONI_RESTAPI_CONNECT_ADDRESS, value: "$(PATRONI_KUBERNETES_POD_IP):8008"}
            - {name: PATRONI_SUPERUSER_PASSWORD, valueFrom: {secretKeyRef: {name: pg, key: superuser}}}
            - {name: PATRONI_REPLICATION_PASSWORD, valueFrom: {secretKeyRef: {name: pg, key: replication}}}
            - {name: PATRONI_RESTAPI_USERNAME, value: admin}
            - {name: PATRONI_RESTAPI_PASSWORD, valueFrom: {secretKeyRef: {name: pg, key: restapi}}}
            - {name: PATRONICTL_CONFIG_FILE, value: /etc/pgregent}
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
            - {name: config, mountPath: /etc/pgregent}
            - {name: sockets, mountPath: /run/postgresql}
            - {name: tmp, mountPath: /tmp}
            - {name: shm, mountPath: /dev/shm} # the default 64 MB is too small for parallel queries
      volumes:
        - {name: config, configMap: {name: pg-agent}}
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
metadata: {name: pg}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {application: pgregent, cluster-name: pg}

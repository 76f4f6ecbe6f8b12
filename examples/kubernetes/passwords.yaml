# A Job creates the Secret "pg" with random passwords, unless it exists. Like the volumes, the Secret outlives `kubectl delete -f`.
# If you make the Secret yourself, leave this file out.
apiVersion: v1
kind: ServiceAccount
metadata: {name: pg-passwords}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: pg-passwords}
rules: [{apiGroups: [""], resources: [secrets], verbs: [create]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: pg-passwords}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: pg-passwords}
subjects: [{kind: ServiceAccount, name: pg-passwords}]
---
apiVersion: batch/v1
kind: Job
metadata: {name: pg-passwords}
spec:
  ttlSecondsAfterFinished: 10 # a Job cannot be changed, so it must be gone before an `apply` with another image
  template:
    spec:
      serviceAccountName: pg-passwords
      restartPolicy: OnFailure
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: create
          image: localhost/pgregent:dev
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          args:
            - bash
            - -euc
            - |
              cd /var/run/secrets/kubernetes.io/serviceaccount
              passwords=$(openssl rand -hex 48)
              status=$(printf '{"metadata": {"name": "pg"}, "stringData": {"superuser": "%s", "replication": "%s", "restapi": "%s"}}' \
                  "${passwords:0:32}" "${passwords:32:32}" "${passwords:64:32}" |
                curl -sS --max-time 10 --cacert ca.crt -H @<(echo "Authorization: Bearer $(<token)") --json @- \
                  -o /dev/null -w '%{http_code}' "https://kubernetes.default.svc/api/v1/namespaces/$(<namespace)/secrets")
              echo "the API server answered $status (201: created, 409: the Secret exists)"
              [[ $status = 201 || $status = 409 ]]

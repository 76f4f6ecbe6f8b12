# The agents' RBAC permissions. Give each cluster a namespace of its own: whoever may label a pod or create Endpoints there
# can pose as a member. `patch` on a pod also permits replacing its image.
apiVersion: v1
kind: ServiceAccount
metadata: {name: pg}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: pg}
rules:
  - apiGroups: [""]
    resources: [pods, endpoints]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [pods]
    resourceNames: [pg-0, pg-1, pg-2] # add names here before you raise `replicas`
    verbs: [patch]
  - apiGroups: [""]
    resources: [endpoints]
    resourceNames: [pg, pg-config, pg-sync, pg-failover]
    verbs: [patch]
  - apiGroups: [""]
    resources: [endpoints] # Kubernetes cannot limit `create` to names
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: pg}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: pg}
subjects: [{kind: ServiceAccount, name: pg}]

# The embedded ZooKeeper has no TLS here, so only this cluster's pods may reach its ports. The network plug-in must support policies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: pgq}
spec:
  podSelector:
    matchLabels: {application: pgregent, cluster-name: pgq}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 5432}, {port: 8008}]
    - ports: [{port: 2181}, {port: 2888}, {port: 3888}]
      from:
        - podSelector:
            matchLabels: {application: pgregent, cluster-name: pgq}

# Gives each pod a name, such as pgq-1.pgq.
apiVersion: v1
kind: Service
metadata: {name: pgq}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # no pod becomes ready before the servers of the quorum have found each other
  selector: {application: pgregent, cluster-name: pgq}
  ports: [{name: postgresql, port: 5432}]

# For writes. It has the scope's name and no selector: the leader puts its address into the Endpoints "pg", which is also the lock.
apiVersion: v1
kind: Service
metadata: {name: pg}
spec:
  ports: [{name: postgresql, port: 5432}]
---
# For reads: the replicas that are ready.
apiVersion: v1
kind: Service
metadata: {name: pg-read}
spec:
  selector: {application: pgregent, cluster-name: pg, role: replica}
  ports: [{name: postgresql, port: 5432}]

# The configuration that all pods share. Names, addresses and passwords are variables in statefulset.yaml.
apiVersion: v1
kind: ConfigMap
metadata: {name: pg-agent}
data:
  agent.yml: |
    scope: pg
    kubernetes:
      labels: {application: pgregent}
      use_endpoints: true
      ports: [{name: postgresql, port: 5432}]
    restapi:
      listen: 0.0.0.0:8008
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
          parameters:
            wal_retrieve_retry_interval: 500ms # after a restart of the primary, commits wait until a standby has connected again
          pg_hba:
            - local all all peer
            - local replication all peer
            - host all all all scram-sha-256
            - host replication replicator all scram-sha-256
    postgresql:
      listen: '*:5432'
      data_dir: /var/lib/postgresql/data # below the mount point, so that the state directory is on the volume, too
      pgpass: /tmp/pgpass
      use_unix_socket: true
      parameters: {unix_socket_directories: /run/postgresql}
      authentication:
        superuser: {username: postgres}
        replication: {username: replicator}

# Three nodes on one host, with the embedded ZooKeeper as their DCS. The passwords come from the file .env: see docs/installing.md.
x-node: &node
  image: localhost/pgregent:dev
  # Writes the two variables below to files, where both the agent and regentctl find them.
  command:
    - sh
    - -ec
    - |
      printenv CLUSTER_YML >/etc/pgregent/cluster.yml
      printenv NODE_YML >/etc/pgregent/node.yml
      exec env -u CLUSTER_YML -u NODE_YML regent /etc/pgregent
  tmpfs: ["/etc/pgregent:uid=999,gid=999,mode=0700"]
  shm_size: 256m # the default 64 MB is too small for parallel queries
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  stop_grace_period: 5m # for the shutdown checkpoint and the switchover
  healthcheck:
    test: [CMD, curl, -fsS, "http://localhost:8008/readiness"]
    interval: 5s
    start_period: 5m

x-cluster: &cluster | # a password must not contain '
  scope: main
  zookeeper:
    embedded:
      data_dir: /var/lib/postgresql/quorum
      secret: '${QUORUM_SECRET:?create the file .env as docs/installing.md shows}'
      servers: {1: "q1:2888:3888:2181", 2: "q2:2888:3888:2181", 3: "q3:2888:3888:2181"}
  restapi:
    listen: 0.0.0.0:8008
    authentication: {username: admin, password: '${RESTAPI_PASSWORD:?create the file .env as docs/installing.md shows}'}
  bootstrap:
    initdb: [data-checksums, {encoding: UTF8}]
    dcs: # only for a new cluster; later use `regentctl edit-config`
      ttl: 30
      loop_wait: 5
      retry_timeout: 10
      synchronous_mode: quorum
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
    data_dir: /var/lib/postgresql/data # below the mount point, so that the state directory is on the volume, too
    pgpass: /etc/pgregent/pgpass
    use_unix_socket: true
    parameters: {unix_socket_directories: /run/postgresql}
    authentication:
      superuser: {username: postgres, password: '${SUPERUSER_PASSWORD:?create the file .env as docs/installing.md shows}'}
      replication: {username: replicator, password: '${REPLICATION_PASSWORD:?create the file .env as docs/installing.md shows}'}

services:
  n1:
    <<: *node
    hostname: n1
    networks: {default: {}, quorum: {aliases: [q1]}}
    ports: ["127.0.0.1:5441:5432", "127.0.0.1:8011:8008"]
    volumes: ["n1:/var/lib/postgresql"]
    environment:
      CLUSTER_YML: *cluster
      NODE_YML: |
        name: n1
        zookeeper: {embedded: {id: 1}}
        restapi: {connect_address: "n1:8008"}
        postgresql: {connect_address: "n1:5432"}
  n2:
    <<: *node
    hostname: n2
    networks: {default: {}, quorum: {aliases: [q2]}}
    ports: ["127.0.0.1:5442:5432", "127.0.0.1:8012:8008"]
    volumes: ["n2:/var/lib/postgresql"]
    environment:
      CLUSTER_YML: *cluster
      NODE_YML: |
        name: n2
        zookeeper: {embedded: {id: 2}}
        restapi: {connect_address: "n2:8008"}
        postgresql: {connect_address: "n2:5432"}
  n3:
    <<: *node
    hostname: n3
    networks: {default: {}, quorum: {aliases: [q3]}}
    ports: ["127.0.0.1:5443:5432", "127.0.0.1:8013:8008"]
    volumes: ["n3:/var/lib/postgresql"]
    environment:
      CLUSTER_YML: *cluster
      NODE_YML: |
        name: n3
        zookeeper: {embedded: {id: 3}}
        restapi: {connect_address: "n3:8008"}
        postgresql: {connect_address: "n3:5432"}

# The embedded ZooKeeper has no TLS here, so it listens only on a network that no application joins.
networks: {quorum: {internal: true}}

volumes: {n1: {}, n2: {}, n3: {}}

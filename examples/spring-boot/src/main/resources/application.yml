# Three instances on one host. Each needs the properties node (1, 2 or 3) and password.
directory: ${user.home}/pgregent-notes

server:
  address: 127.0.0.1
  port: 808${node}

spring:
  sql.init.mode: always
  datasource:
    # The local agent tells the driver of the others. The first start waits for initdb and for two more instances.
    url: jdbc:pgregent://${pgregent.restapi.listen}/postgres?loginTimeout=300
    username: postgres
    password: ${password}

# This section has the structure of the agent's configuration file.
pgregent:
  scope: notes
  name: n${node}
  restapi:
    listen: 127.0.0.1:801${node}
  watchdog:
    mode: "off"
  zookeeper:
    embedded:
      id: ${node}
      data_dir: ${directory}/n${node}/quorum
      servers:
        1: 127.0.0.1:2881:3881:2181
        2: 127.0.0.1:2882:3882:2182
        3: 127.0.0.1:2883:3883:2183
  bootstrap:
    initdb:
      - encoding: UTF8
      - data-checksums
  postgresql:
    listen: 127.0.0.1:544${node}
    data_dir: ${directory}/n${node}/data
    pgpass: ${directory}/n${node}/pgpass
    use_pg_rewind: true
    authentication:
      superuser: {username: postgres, password: "${password}"}
      replication: {username: replicator, password: "${password}"}
    pg_hba:
      - host all all 127.0.0.1/32 scram-sha-256
      - host replication replicator 127.0.0.1/32 scram-sha-256
    parameters:
      unix_socket_directories: ${directory}/n${node}

# The agent reports DCS problems itself.
logging.level:
  org.apache.curator: "off"
  org.apache.zookeeper: error
  org.apache.zookeeper.server.quorum: "off"

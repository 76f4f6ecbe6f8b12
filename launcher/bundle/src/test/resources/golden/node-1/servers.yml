# The embedded ZooKeeper servers, which form the DCS. The commands 'regent invite', 'regent refresh' and
# 'regentctl remove-node' rewrite this file. They take the node names from the comments.
# Highest server ID so far: 4
zookeeper:
  embedded:
    servers_version: 2
    servers:  # host:peerPort:electionPort:clientPort
      1: "10.0.0.1:2888:3888:2181"  # n1
      3: "10.0.0.3:2888:3888:2181"  # n3 (witness)

# An additional file for /etc/pgregent. It overrides node.yml, in which PostgreSQL listens only on the node's own address.
postgresql:
  listen: 0.0.0.0:5432

# An additional file for /etc/pgregent. The console needs no password on this socket, because the agent and PgBouncer
# run as the same operating system user.
regent:
  poolers:
    - console: host=/var/run/postgresql port=6432 user=pgbouncer dbname=pgbouncer
      databases_file: /etc/pgbouncer/databases.ini

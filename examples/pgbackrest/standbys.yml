# Cluster-wide settings for 'regentctl edit-config --apply'. See docs/own-backups.md.
postgresql:
  # If the restore fails, the agent copies the primary with pg_basebackup.
  create_replica_methods: [pgbackrest, basebackup]
  pgbackrest:
    command: pgbackrest --stanza=main --delta --type=standby restore
    # With --delta, pgBackRest reuses the unchanged files of the existing data directory.
    keep_data: true
    # pgBackRest rejects the options that the agent would otherwise append.
    no_params: true

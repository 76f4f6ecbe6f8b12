# Cluster-wide settings for 'regentctl edit-config --apply'. See docs/own-backups.md.
postgresql:
  parameters:
    archive_mode: 'on'
    archive_command: pgbackrest --stanza=main archive-push %p
    # Without this, commits on a quiet server reach the repository only when a WAL file is full.
    archive_timeout: 60s
  recovery_conf:
    # Lets a standby fetch WAL that the primary no longer has.
    # A promotion waits for this command, so it must exit even if the repository hangs. PostgreSQL would treat the exit
    # code of a killed command as fatal.
    restore_command: timeout --foreground -s KILL 10 pgbackrest --stanza=main archive-get %f %p || exit 1

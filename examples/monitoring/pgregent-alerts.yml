# Alerting rules for pgregent. See docs/monitoring.md. Put the address of your copy of the manual before each runbook_url.
groups:
  - name: pgregent
    rules:
      # Several agents report the same finding, so the maximum makes one alert of them. The delay outlasts a failover.
      - alert: PgregentHealthCritical
        expr: max by (scope, check) (pgregent_health) == 2
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The check {{ $labels.check }} of the cluster {{ $labels.scope }} is critical. Run 'regentctl health'."
          runbook_url: "docs/runbook.md#{{ $labels.check }}"

      - alert: PgregentHealthWarning
        expr: max by (scope, check) (pgregent_health{check!~"pause|maintenance|pending_restart|versions"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The check {{ $labels.check }} of the cluster {{ $labels.scope }} warns. Run 'regentctl health'."
          runbook_url: "docs/runbook.md#{{ $labels.check }}"

      # These findings are normal during maintenance.
      - alert: PgregentMaintenanceUnfinished
        expr: max by (scope, check) (pgregent_health{check=~"pause|maintenance|pending_restart|versions"}) == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The check {{ $labels.check }} of the cluster {{ $labels.scope }} has warned for an hour."
          runbook_url: "docs/runbook.md#{{ $labels.check }}"

      - alert: PgregentAgentDown
        expr: up{job="pgregent"} == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The agent at {{ $labels.instance }} cannot be scraped."
          runbook_url: "docs/runbook.md#agent"

      # If no agent answers, there is no health metric on which the rules above could fire.
      - alert: PgregentAllAgentsDown
        expr: max by (scope) (up{job="pgregent"}) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "No agent of the cluster {{ $labels.scope }} can be scraped."
          runbook_url: "docs/runbook.md#agent"

      # The agents are scraped at different times, so a switchover can show two primaries for one interval.
      - alert: PgregentSeveralPrimaries
        expr: sum by (scope) (patroni_primary) > 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The cluster {{ $labels.scope }} has more than one primary."
          runbook_url: "docs/runbook.md#leader"

      - alert: PgregentFailoverHappened
        expr: time() - max by (scope) (pgregent_failover_timestamp_seconds > 0) < 900
        labels:
          severity: info
        annotations:
          summary: "The cluster {{ $labels.scope }} has failed over. Run 'regentctl history --causes'."

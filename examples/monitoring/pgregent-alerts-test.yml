# Run with: promtool test rules pgregent-alerts-test.yml
# Each series has one sample per minute. "0 2x9" is one 0 followed by ten times 2.
rule_files:
  - pgregent-alerts.yml

tests:
  - name: a lasting critical finding is one alert, however many agents report it
    interval: 1m
    input_series:
      - { series: 'pgregent_health{scope="main", name="n1", check="leader"}', values: 0 2x9 }
      - { series: 'pgregent_health{scope="main", name="n2", check="leader"}', values: 0 2x9 }
      - { series: 'pgregent_health{scope="main", name="n3", check="leader"}', values: 0 1x9 }
    alert_rule_test:
      - { eval_time: 1m, alertname: PgregentHealthCritical }
      - { eval_time: 10m, alertname: PgregentHealthWarning }
      - eval_time: 2m
        alertname: PgregentHealthCritical
        exp_alerts:
          - exp_labels: { scope: main, check: leader, severity: critical }
            exp_annotations:
              summary: The check leader of the cluster main is critical. Run 'regentctl health'.
              runbook_url: docs/runbook.md#leader

  - name: a warning fires after five minutes, and a pause after an hour
    interval: 1m
    input_series:
      - { series: 'pgregent_health{scope="main", name="n1", check="disk"}', values: 0x60 }
      - { series: 'pgregent_health{scope="main", name="n2", check="disk"}', values: 1x60 }
      - { series: 'pgregent_health{scope="main", name="n2", check="pause"}', values: 1x60 }
    alert_rule_test:
      - { eval_time: 4m, alertname: PgregentHealthWarning }
      - { eval_time: 5m, alertname: PgregentHealthCritical }
      - eval_time: 5m
        alertname: PgregentHealthWarning
        exp_alerts:
          - exp_labels: { scope: main, check: disk, severity: warning }
            exp_annotations:
              summary: The check disk of the cluster main warns. Run 'regentctl health'.
              runbook_url: docs/runbook.md#disk
      - { eval_time: 59m, alertname: PgregentMaintenanceUnfinished }
      - eval_time: 60m
        alertname: PgregentMaintenanceUnfinished
        exp_alerts:
          - exp_labels: { scope: main, check: pause, severity: warning }
            exp_annotations:
              summary: The check pause of the cluster main has warned for an hour.
              runbook_url: docs/runbook.md#pause

  - name: one agent stops answering, and then the other
    interval: 1m
    input_series:
      - { series: 'up{job="pgregent", scope="main", instance="10.0.0.1:8008"}', values: 0x5 }
      - { series: 'up{job="pgregent", scope="main", instance="10.0.0.2:8008"}', values: 1x2 0x2 }
      - { series: 'up{job="pgregent", scope="other", instance="10.0.1.1:8008"}', values: 1x5 }
    alert_rule_test:
      - { eval_time: 1m, alertname: PgregentAgentDown }
      - eval_time: 2m
        alertname: PgregentAgentDown
        exp_alerts:
          - exp_labels: { job: pgregent, scope: main, instance: "10.0.0.1:8008", severity: warning }
            exp_annotations:
              summary: The agent at 10.0.0.1:8008 cannot be scraped.
              runbook_url: docs/runbook.md#agent
      - { eval_time: 3m, alertname: PgregentAllAgentsDown }
      - eval_time: 4m
        alertname: PgregentAllAgentsDown
        exp_alerts:
          - exp_labels: { scope: main, severity: critical }
            exp_annotations:
              summary: No agent of the cluster main can be scraped.
              runbook_url: docs/runbook.md#agent

  - name: two primaries are an alert only if they last and belong to one cluster
    interval: 1m
    input_series:
      - { series: 'patroni_primary{scope="main", name="n1"}', values: 1 1 0 1 1 }
      - { series: 'patroni_primary{scope="main", name="n2"}', values: 0 1 1 1 1 }
      - { series: 'patroni_primary{scope="other", name="n1"}', values: 1x4 }
    alert_rule_test:
      - { eval_time: 1m, alertname: PgregentSeveralPrimaries }
      - { eval_time: 2m, alertname: PgregentSeveralPrimaries }
      - eval_time: 4m
        alertname: PgregentSeveralPrimaries
        exp_alerts:
          - exp_labels: { scope: main, severity: critical }
            exp_annotations:
              summary: The cluster main has more than one primary.
              runbook_url: docs/runbook.md#leader

  - name: a failover is reported for a quarter of an hour
    interval: 1m
    input_series:
      - { series: 'pgregent_failover_timestamp_seconds{scope="main", name="n2"}', values: 0 0 120x20 }
    alert_rule_test:
      - { eval_time: 1m, alertname: PgregentFailoverHappened }
      - eval_time: 16m
        alertname: PgregentFailoverHappened
        exp_alerts:
          - exp_labels: { scope: main, severity: info }
            exp_annotations:
              summary: The cluster main has failed over. Run 'regentctl history --causes'.
      - { eval_time: 17m, alertname: PgregentFailoverHappened }

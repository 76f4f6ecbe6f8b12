# Scrapes the agents of one cluster. See docs/monitoring.md.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - pgregent-alerts.yml

scrape_configs:
  - job_name: pgregent
    scheme: https
    tls_config:
      ca_file: pgregent-ca.crt
    # The agents label their metrics with the cluster's name. The label below adds it to Prometheus' own metric "up".
    honor_labels: true
    static_configs:
      - targets: ["10.0.0.1:8008", "10.0.0.2:8008", "10.0.0.3:8008"]
        labels:
          scope: main

# The alert rules and the dashboard expect the job "lictor" and a "dc" label on every target.
global:
  scrape_interval: 15s
rule_files: [alerts.yaml]
scrape_configs:
  - job_name: lictor
    metrics_path: /v1/agent/metrics
    params:
      format: [prometheus]
    # With ACLs, supply a token that has agent:read.
    # authorization:
    #   credentials_file: /etc/prometheus/lictor-token
    static_configs:
      - targets: ["server1:8500", "server2:8500", "server3:8500"]
        labels: {dc: dc1}

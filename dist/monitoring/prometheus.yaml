# Scrapes a cluster of `lictor init -production`. Install it as /etc/prometheus/prometheus.yml: the paths are relative to that file,
# and `lictor init archive prometheus` supplies the files. The alert rules and the dashboard expect the job "lictor" and a "dc" label on every target.
global:
  scrape_interval: 15s
rule_files: [lictor/alerts.yaml]
scrape_configs:
  - job_name: lictor
    metrics_path: /v1/agent/metrics
    params:
      format: [prometheus]
    # Without TLS, remove scheme and tls_config.
    scheme: https
    tls_config:
      ca_file: lictor/ca.pem
    # A token that has agent:read. Without ACLs, remove this block.
    authorization:
      credentials_file: lictor/token
    # Each file lists the agents of one datacenter: [{"targets": ["10.0.0.1:8501"], "labels": {"dc": "dc1"}}]
    file_sd_configs:
      - files: [lictor/targets-*.json]

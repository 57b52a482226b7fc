# An example Prometheus configuration. List every master as a target, including standbys.
# The credentials file holds the cluster's token, from `token` in the data directory or SKEIN_TOKEN.
# Masters listen only on loopback, so run Prometheus on the same machine or use a tunnel.
rule_files:
  - alerts.yml
scrape_configs:
  - job_name: skein
    scrape_interval: 15s
    authorization:
      type: Bearer
      credentials_file: /etc/prometheus/skein-token
    static_configs:
      - targets:
          - 127.0.0.1:7420

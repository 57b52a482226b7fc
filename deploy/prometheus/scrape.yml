# An example Prometheus configuration, for masters that run with --listen. It needs two files:
#
#   skein token create prometheus --role viewer --json | jq -r .token > /etc/prometheus/skein-token
#   cp ~/.local/state/skein/tls.pem /etc/prometheus/skein.pem      # from a master; it is no secret
#
# A master without --listen answers only on its own machine. For it, delete `scheme` and `tls_config`, and use the
# target 127.0.0.1:7420.
rule_files:
  - alerts.yml
scrape_configs:
  - job_name: skein
    scrape_interval: 15s
    scheme: https
    tls_config:
      ca_file: /etc/prometheus/skein.pem
      # The certificate has this name and no address, so that it stays valid when a master moves.
      server_name: master.skein.internal
    authorization:
      type: Bearer
      credentials_file: /etc/prometheus/skein-token
    static_configs:
      # List every master, including standbys.
      - targets:
          - 10.0.0.5:7420

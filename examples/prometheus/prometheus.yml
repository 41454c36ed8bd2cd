# The masters say where there are metrics, and pass on those of the nodes.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: berth
    http_sd_configs:
      - url: https://masters.cluster.local:7400/v1/targets
        refresh_interval: 15s
        tls_config:
          ca_file: /run/berth/ca.crt
          cert_file: /run/berth/tls.crt
          key_file: /run/berth/tls.key
    # For nodes and masters; pods are asked by plain HTTP.
    tls_config:
      ca_file: /run/berth/ca.crt
      cert_file: /run/berth/tls.crt
      key_file: /run/berth/tls.key
      server_name: masters.cluster.local
    relabel_configs:
      # A pod with the annotation metrics/path has its metrics there.
      - source_labels: [__meta_berth_pod_annotation_metrics_path]
        regex: (.+)
        target_label: __metrics_path__
      - regex: __meta_berth_pod_label_(.+)
        action: labelmap

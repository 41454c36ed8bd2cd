global:
  scrape_interval: 10s
  evaluation_interval: 10s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: berth
    tls_config: &tls
      ca_file: berth/pki/login-berth/ca.crt
      cert_file: berth/pki/login-berth/tls.pem
      key_file: berth/pki/login-berth/tls.pem
      server_name: masters.cluster.local
    http_sd_configs:
      - url: https://n1.test:7400/v1/targets
        tls_config: *tls

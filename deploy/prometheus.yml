# Configuration for a Prometheus server on the network of compose.yaml. It discovers all containers
# by their service names. deploy/grafana/nodedb.json is a dashboard for the metrics.
global:
  scrape_interval: 15s

scrape_configs:
  - job_name: nodedb
    dns_sd_configs:
      - names: [membership-1, membership-2, membership-3, storage-svc, gateway-svc, frontend-svc]
        type: A
        port: 7403
        refresh_interval: 15s
    relabel_configs:
      - source_labels: [__meta_dns_name]
        target_label: service

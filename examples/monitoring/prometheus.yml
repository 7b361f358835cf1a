# Scrapes the agents of one fleet. They need `status_page = { port = 9440 }`.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # The rules and the dashboard look for jobs whose name begins with `homelab-agents`. Give each fleet its own job.
  - job_name: homelab-agents
    static_configs:
      # List every member, so that the metrics survive the failure of one.
      - targets: ["192.168.1.11:9440", "192.168.1.12:9440", "192.168.1.13:9440"]

# Prometheus sends no message itself. Name your Alertmanager here:
# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: ["192.168.1.20:9093"]

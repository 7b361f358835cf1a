# Scrapes the consoles of one fleet. Create both files with `homelabctl console link prometheus --print-key >homelab.key`.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # The rules and the dashboard look for jobs whose name begins with `homelab-agents`. Give each fleet its own job.
  - job_name: homelab-agents
    # For an open status page, remove these three lines, and use its port.
    scheme: https
    tls_config: { ca_file: console-root.crt }
    authorization: { credentials_file: homelab.key }
    static_configs:
      # List every member, so that the metrics survive the failure of one.
      - targets: ["192.168.1.11:9441", "192.168.1.12:9441", "192.168.1.13:9441"]

# Prometheus sends no message itself. Name your Alertmanager here:
# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: ["192.168.1.20:9093"]

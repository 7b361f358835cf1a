resource "homelab_app" "web" {
  name     = "web"
  type     = "generic-stateless"
  replicas = 2

  # Every plan shows whether the tag has moved. Without `track`, the app keeps the image that it has.
  image = { reference = "caddy:2", track = "follow" }

  # Users open port 8080 of a member. With `address` and the agent, the app has an address of its own.
  service = { ports = ["8080:80"] }

  workload = {
    environment = { TZ = "UTC" }
    config      = { "limits.memory" = "512MiB" }
  }

  # A new image takes over after 30 healthy seconds. It fails if that takes longer than five minutes.
  health = {
    check            = { http = { port = 80 } }
    healthy_deadline = "5m"
  }

  timeouts = { update = "30m" }
}

variable "database_password" {
  type      = string
  ephemeral = true
}

# Only one database may run: an update stops it first, and its data stays in the volume `postgres-data`.
resource "homelab_app" "postgres" {
  name     = "postgres"
  type     = "generic-exclusive"
  replicas = 1
  image    = { reference = "postgres:17" }
  volumes  = { data = { path = "/var/lib/postgresql/data", size = "50GiB" } }
  health   = { check = { exec = { command = ["pg_isready", "-h", "127.0.0.1"] } } }

  # This gives the database a port on the LAN. The apps of a `homelab_stack` reach each other without it.
  service = { ports = ["5432"] }

  secrets_wo         = { POSTGRES_PASSWORD = var.database_password }
  secrets_wo_version = 1

  on_destroy = { delete_volumes = false }
}

# An app with a config file and arguments. The image runs as `nobody`, so that user owns the volume.
resource "homelab_app" "prometheus" {
  name     = "prometheus"
  type     = "generic-exclusive"
  replicas = 1
  image    = { reference = "prom/prometheus:v2.53.4" }
  volumes  = { data = { path = "/prometheus" } }
  service  = { ports = ["9090"] }
  health   = { check = { http = { port = 9090, path = "/-/ready" } } }

  workload = {
    command = [
      "--config.file=/etc/prometheus/prometheus.yml",
      "--storage.tsdb.path=/prometheus",
      "--storage.tsdb.retention.time=90d",
    ]
  }

  files = {
    "/etc/prometheus/prometheus.yml" = {
      content = <<-EOT
        scrape_configs:
          - job_name: prometheus
            static_configs:
              - targets: ["localhost:9090"]
      EOT
    }
  }
}

# One workload on each machine, including machines that join later.
resource "homelab_app" "exporter" {
  name     = "exporter"
  type     = "generic-stateless"
  replicas = "per-node"
  image    = { reference = "prom/node-exporter:v1.9.1" }
}

variable "database_password" {
  type      = string
  ephemeral = true
}

# Two containers on one device. Miniflux reaches the database under the name `db`.
resource "homelab_device_app" "feeds" {
  name      = "feeds"
  placement = { device = "garage" }

  containers = {
    db = {
      image   = { reference = "postgres:17" }
      volumes = { data = { path = "/var/lib/postgresql/data" } }
      health  = { check = { exec = { command = ["pg_isready", "-h", "127.0.0.1"] } } }

      secrets_wo         = { POSTGRES_PASSWORD = var.database_password }
      secrets_wo_version = 1
    }

    miniflux = {
      image    = { reference = "ghcr.io/miniflux/miniflux:2.2.9" }
      service  = { ports = ["8080"] }
      workload = { environment = { DATABASE_URL = "host=db user=postgres sslmode=disable", RUN_MIGRATIONS = "1" } }
      health   = { check = { http = { port = 8080, path = "/healthcheck" } } }

      secrets_wo         = { PGPASSWORD = var.database_password }
      secrets_wo_version = 1
    }
  }
}

# One container on each device with the label, including devices that you add later.
resource "homelab_device_app" "exporter" {
  name      = "exporter"
  placement = { labels = { role = "sensor" } }

  containers = {
    exporter = {
      image   = { reference = "prom/node-exporter:v1.9.1" }
      service = { ports = ["9100"] }
    }
  }
}

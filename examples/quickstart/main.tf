# The feed reader Miniflux with its PostgreSQL, the agent that keeps them running, and an address plan.
#
# It uses the Incus of this machine, which must be 7.0 or newer:
#
#   export TF_VAR_database_password=… TF_VAR_admin_password=…
#   tofu apply
#
# Open the output `url`, and sign in as `admin`. To upgrade an app, change the tag of its image and apply again.
# If the new version is unhealthy, the old one serves and the apply says why.

terraform {
  required_providers {
    homelab = { source = "homelab-ops/homelab" }
  }
}

# Without endpoints, the provider uses $INCUS_DIR/unix.socket, then /var/lib/incus/unix.socket.
provider "homelab" {}

variable "database_password" {
  type      = string
  ephemeral = true
}

variable "admin_password" {
  type        = string
  description = "The password of Miniflux's user admin, at least 6 characters."
  ephemeral   = true
}

# The apps of a stack run on one member and reach each other by name.
resource "homelab_stack" "feeds" {
  name = "feeds"
}

# The database has no `service`, so no port of the machine leads to it.
resource "homelab_app" "db" {
  name     = "feeds-db"
  type     = "generic-exclusive"
  replicas = 1
  stack    = homelab_stack.feeds.name
  aliases  = ["db"]
  image    = { reference = "postgres:17.5" }
  volumes  = { data = { path = "/var/lib/postgresql/data" } }

  secrets_wo         = { POSTGRES_PASSWORD = var.database_password }
  secrets_wo_version = 1

  health = {
    check            = { exec = { command = ["pg_isready", "-h", "127.0.0.1"] } }
    min_healthy_time = "5s"
  }
}

resource "homelab_app" "miniflux" {
  name     = "feeds"
  type     = "generic-stateless"
  replicas = 1
  stack    = homelab_stack.feeds.name
  image    = { reference = "ghcr.io/miniflux/miniflux:2.2.9" }
  needs    = [homelab_app.db.name]

  # Users open port 8080 of the machine, before and after each upgrade.
  service = { ports = ["8080"] }

  workload = {
    environment = {
      DATABASE_URL   = "postgres://postgres@db/postgres?sslmode=disable"
      RUN_MIGRATIONS = "1"
      CREATE_ADMIN   = "1"
      ADMIN_USERNAME = "admin"
    }
  }

  secrets_wo         = { PGPASSWORD = var.database_password, ADMIN_PASSWORD = var.admin_password }
  secrets_wo_version = 1

  health = {
    check            = { http = { port = 8080, path = "/healthcheck" } }
    min_healthy_time = "5s"
    healthy_deadline = "2m"
  }
}

resource "homelab_app" "agent" {
  name     = "agent"
  type     = "agent"
  replicas = "per-node"
}

# Machines and their addresses: null takes the next free one, an address pins it.
resource "homelab_network" "lan" {
  name         = "lan"
  cidr         = "192.168.10.0/24"
  gateway      = "192.168.10.1"
  dns          = ["192.168.10.1"]
  static_range = "192.168.10.20-192.168.10.99"

  claims = {
    attic    = null
    basement = null
    garage   = "192.168.10.20"
  }
}

output "url" {
  value = "http://${homelab_app.miniflux.endpoints[0]}"
}

output "addresses" {
  value = homelab_network.lan.assignments
}

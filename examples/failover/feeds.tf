# Miniflux with its database, at https://feeds.home.arpa. If their member or the proxy's fails, the agents restart them
# from a copy on another member.

variable "password" {
  ephemeral = true
  sensitive = true
}

resource "homelab_private_network" "web" {
  name       = "web"
  depends_on = [homelab_app.agent]
}

resource "homelab_stack" "feeds" {
  name       = "feeds"
  isolated   = true
  allow_stop = true
  standby    = { every = "1m", failover = "auto" }
  depends_on = [homelab_app.agent]
}

# Not tested with a real image: it needs three members. The tutorial's test runs the same app.
resource "homelab_app" "feeds_db" {
  name       = "feeds-db"
  stack      = homelab_stack.feeds.name
  aliases    = ["db"]
  image      = { reference = "postgres:17" }
  volumes    = { data = { path = "/var/lib/postgresql/data" } }
  secrets_wo = { POSTGRES_PASSWORD = var.password }
  health     = { check = { exec = { command = ["pg_isready", "-h", "127.0.0.1"] } } }
}

# Not tested with a real image: it needs three members. The tutorial's test runs the same app.
resource "homelab_app" "feeds_miniflux" {
  name       = "feeds-miniflux"
  stack      = homelab_stack.feeds.name
  image      = { reference = "ghcr.io/miniflux/miniflux:2.2.10" }
  secrets_wo = { PGPASSWORD = var.password, ADMIN_PASSWORD = var.password }
  health     = { check = { http = { port = 8080, path = "/healthcheck" } } }
  needs      = [homelab_app.feeds_db.name]

  private_networks = [homelab_private_network.web.name]

  workload = {
    environment = { DATABASE_URL = "host=db user=postgres sslmode=disable", RUN_MIGRATIONS = "1", CREATE_ADMIN = "1", ADMIN_USERNAME = "admin" }
  }
}

# Not tested with a real image: it needs three members. The tutorial's test runs the same proxy.
module "proxy" {
  source  = "./modules/proxy" # `homelabctl init` copies it
  address = "192.168.1.240"
  sites   = { "feeds.home.arpa" = ["feeds-miniflux:8080"] }
  standby = { every = "5m", failover = "auto", max_loss = "24h" }

  private_networks = [homelab_private_network.web.name]
}

variable "password" {
  ephemeral = true
}

# This secret is in the state, unlike the password.
variable "token" {
  sensitive = true
}

resource "homelab_stack" "feeds" {
  name = "feeds"
}

resource "homelab_app" "feeds_db" {
  name     = "feeds-db"
  type     = "generic-exclusive"
  replicas = 1
  stack    = homelab_stack.feeds.name
  image    = { alias = "app/v1" }
  volumes  = { data = { path = "/data" } }
  health   = { check = { running = {} }, min_healthy_time = "1s" }
  workload = { environment = { TOKEN = var.token } }

  secrets_wo         = { PASSWORD = var.password }
  secrets_wo_version = 1
}

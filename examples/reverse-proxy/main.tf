# A web app behind Caddy, at https://web.home.arpa. docs/guides/reach-your-app.md shows how to build the image `caddy`.

terraform {
  required_providers {
    homelab = { source = "homelab-ops/homelab" }
  }
}

variable "image" {
  type        = string
  description = "Alias of an image with a web server on port 80."
}

provider "homelab" {}

resource "homelab_app" "web" {
  name     = "web"
  type     = "generic-stateless"
  replicas = 1
  image    = { alias = var.image }
  service  = { ports = ["8080:80"] }
  health   = { min_healthy_time = "3s" }
}

resource "homelab_app" "caddy" {
  name     = "caddy"
  type     = "generic-exclusive"
  replicas = 1
  image    = { alias = "caddy" }
  service  = { ports = ["443", "80"] }
  health   = { check = { tcp = { port = 443 } }, min_healthy_time = "3s" }

  # Caddy keeps its certificates here.
  volumes = { data = { class = "local", path = "/var/lib/caddy" } }

  workload = {
    environment = {
      SITE      = "web.home.arpa"
      UPSTREAMS = join(" ", homelab_app.web.endpoints)
    }
  }
}

output "proxy" {
  value = homelab_app.caddy.endpoints[0]
}

# A web app that answers at http://192.168.1.220 while one of three members is evacuated or has no power.
# feeds.tf adds an app with data, and HTTPS.

terraform {
  required_providers {
    homelab = { source = "homelab-ops/homelab" }
  }
}

provider "homelab" {}

resource "homelab_network" "lan" {
  name         = "lan"
  cidr         = "192.168.1.0/24"
  gateway      = "192.168.1.1"
  dns          = ["192.168.1.1"]
  static_range = "192.168.1.210-192.168.1.239"
  claims       = { web = "192.168.1.220" }
}

resource "homelab_app" "agent" {
  name     = "agent"
  type     = "agent"
  replicas = "per-node"
}

# Not tested with a real image: our tests use a small web server in a system container.
resource "homelab_app" "web" {
  name     = "web"
  type     = "generic-stateless"
  replicas = 2
  image    = { alias = "app/v1" } # an image with a web server on port 80
  service  = { ports = ["80"], address = homelab_network.lan.assignments["web"] }
}

output "url" {
  value = "http://${homelab_app.web.endpoints[0]}"
}

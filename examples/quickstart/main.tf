# An address plan, a web app, and the agent that keeps it running.
#
# It uses the Incus of this machine, and an image there that runs a web server on port 80:
#
#   tofu apply -var image=web/v1
#
# Apply again with another image to upgrade the app. The output `url` stays the same. If the new image is unhealthy, the old
# one keeps running and the apply says why.

terraform {
  required_providers {
    homelab = { source = "homelab-ops/homelab" }
  }
}

variable "image" {
  type        = string
  description = "Alias of an image that the cluster holds."
}

# Without endpoints it is $INCUS_DIR/unix.socket, then /var/lib/incus/unix.socket.
provider "homelab" {}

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

resource "homelab_app" "web" {
  name     = "web"
  type     = "generic-stateless"
  replicas = 2
  image    = { alias = var.image }

  # Users open port 8080 of the machine, before and after each rollout.
  service = { ports = ["8080:80"] }

  workload = {
    environment = { LOG_LEVEL = "info" }
  }

  health = {
    check            = { running = {} }
    min_healthy_time = "3s"
    healthy_deadline = "1m"
  }
}

resource "homelab_app" "agent" {
  name     = "agent"
  type     = "agent"
  replicas = "per-node"
}

output "addresses" {
  value = homelab_network.lan.assignments
}

output "url" {
  value = "http://${homelab_app.web.endpoints[0]}"
}

output "workloads" {
  value = homelab_app.web.workloads
}

terraform {
  required_providers {
    homelab = { source = "homelab-ops/homelab" }
  }
}

# Creates a cluster of three in one apply. The apply waits while you install the machines from their seeds.

module "fleet" {
  source = "../../../fleet"

  network = {
    cidr         = "192.168.1.0/24"
    gateway      = "192.168.1.1"
    dns          = ["192.168.1.1"]
    static_range = "192.168.1.210-192.168.1.239"
  }

  machines = {
    a = { mac = "52:54:00:00:00:0a", role = "bootstrap", pin = "192.168.1.210" }
    b = { mac = "52:54:00:00:00:0b" }
    c = { mac = "52:54:00:00:00:0c" }
  }

  applications            = ["incus-lts-7.0"]
  break_glass_certificate = file("${path.root}/break-glass.crt")
  joiner_certificate      = file("${path.root}/joiner.crt")
  output                  = { folder = "${path.root}/seeds" }
  encrypt_to              = [var.recipient]
}

variable "recipient" {
  description = "Your age recipient (public key). The seeds are encrypted to it."
  type        = string
}

# Members need their own provider block, because its endpoints come from the machines.
provider "homelab" {
  alias              = "cluster"
  endpoints          = module.fleet.endpoints
  client_certificate = file("${path.root}/break-glass.crt")
  client_key         = file("${path.root}/break-glass.key")
}

module "cluster" {
  source    = "../.."
  providers = { homelab = homelab.cluster }

  machines             = module.fleet.machines
  metrics_certificates = module.fleet.metrics_certificates
  on_destroy           = { evacuate = true }
}

terraform {
  required_providers {
    homelab = { source = "homelab-ops/homelab" }
  }
}

provider "homelab" {
  alias = "offline"
}

# Without their pins, new machines would get other addresses than those of the lab.
variable "pins" {
  type    = map(string)
  default = { m1 = "10.99.0.11", m2 = "10.99.0.12" }
}

module "fleet" {
  source    = "./modules/fleet"
  providers = { homelab = homelab.offline }

  network = {
    cidr         = "10.99.0.0/24"
    gateway      = "10.99.0.253"
    dns          = ["10.99.0.253"]
    static_range = "10.99.0.5-10.99.0.99"
  }

  machines = {
    m1 = { mac = "52:54:00:00:00:01", pin = lookup(var.pins, "m1", null), role = "bootstrap" }
    m2 = { mac = "52:54:00:00:00:02", pin = lookup(var.pins, "m2", null) }
  }

  overlay = {
    hub = { endpoint = "hub.example.org:51820", public_key = "3p7bfXt9wbTTW2HC7OQ1Nz+DQ8hbeGdNrfx+FG+IK08=" }
  }

  break_glass_certificate = file("keys/break-glass.crt")
  joiner_certificate      = file("keys/joiner.crt")
  output                  = { folder = "seeds" }
  encrypt_to              = [file("keys/recipient.txt")]
}

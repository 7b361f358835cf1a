variable "machines" {
  default = {
    attic    = { mac = "52:54:00:00:00:0a", role = "bootstrap" }
    basement = { mac = "52:54:00:00:00:0b", role = "join" }
    garage   = { mac = "52:54:00:00:00:0c", role = "join" }
  }
}

variable "operator" {
  description = "The operator's certificate and key in PEM form. The machines must trust the certificate."
  type        = object({ certificate = string, key = string })
  sensitive   = true
}

resource "homelab_network" "lan" {
  name         = "lan"
  cidr         = "192.168.1.0/24"
  gateway      = "192.168.1.1"
  dns          = ["192.168.1.1"]
  static_range = "192.168.1.210-192.168.1.239"
  claims       = { for name, _ in var.machines : name => null }
}

resource "homelab_instance" "node" {
  for_each = var.machines
  name     = each.key
  mac      = each.value.mac
  role     = each.value.role
  network  = homelab_network.lan
  address  = homelab_network.lan.assignments[each.key]
}

# Members need their own provider block, because its endpoints come from the machines.
provider "homelab" {
  alias              = "cluster"
  endpoints          = [for machine in homelab_instance.node : "https://${machine.address}:8443"]
  client_certificate = var.operator.certificate
  client_key         = var.operator.key
}

# The machine with the role `bootstrap` creates the cluster, and the others join it.
resource "homelab_cluster_member" "node" {
  provider = homelab.cluster
  for_each = homelab_instance.node

  name           = each.key
  address        = each.value.address
  role           = each.value.role
  failure_domain = "rack-${each.key}"

  # Lets a destroy move the member's instances to other members. Apply this before the destroy.
  on_destroy = { evacuate = true }

  # Leaves time to write the install media and to install the machines.
  timeouts = { create = "2h" }
}

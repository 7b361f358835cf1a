# homelab.json has the connection, for OpenTofu and for homelabctl.
locals {
  homelab = jsondecode(trimprefix(file("${path.module}/homelab.json"), "\ufeff"))
}

# With `strict`, an apply refuses to lose a volume or to ignore a misspelled setting.
provider "homelab" {
  remote              = lookup(local.homelab, "remote", null)
  endpoints           = lookup(local.homelab, "endpoints", null)
  server_fingerprints = lookup(local.homelab, "server_fingerprints", null)
  client_certificate  = can(local.homelab.client_certificate_file) ? file(local.homelab.client_certificate_file) : null
  client_key          = try(file(local.homelab.client_key_file), null) # a clone without the file uses HOMELAB_CLIENT_KEY
  project             = lookup(local.homelab, "project", null)
  fleet_project       = lookup(local.homelab, "fleet_project", null)
  strict              = true
}

# homelab.json has the connection, for OpenTofu and for homelabctl. Change it there.
locals {
  homelab_file = "${path.module}/homelab.json"
  homelab      = jsondecode(fileexists(local.homelab_file) ? trimprefix(file(local.homelab_file), "\ufeff") : local.homelab_fallback)

  # Only a clone without that file uses this connection, which `homelabctl init` has found.
  homelab_fallback = "{}"
}

check "homelab_file" {
  assert {
    condition     = fileexists(local.homelab_file)
    error_message = "homelab.json is missing, so the provider uses the connection in providers.tf, which may be outdated. Restore the file, and commit it."
  }
}

provider "homelab" {
  remote              = lookup(local.homelab, "remote", null)
  endpoints           = lookup(local.homelab, "endpoints", null)
  server_fingerprints = lookup(local.homelab, "server_fingerprints", null)
  client_certificate  = can(local.homelab.client_certificate_file) ? file(local.homelab.client_certificate_file) : null
  client_key          = try(file(local.homelab.client_key_file), null) # a clone without the file uses HOMELAB_CLIENT_KEY
  project             = lookup(local.homelab, "project", null)
  fleet_project       = lookup(local.homelab, "fleet_project", null)
}

# homelab.json has the connection, for OpenTofu and for homelabctl. Change it there.
locals {
  homelab_file = "${path.module}/homelab.json"
  homelab      = jsondecode(fileexists(local.homelab_file) ? trimprefix(file(local.homelab_file), "\ufeff") : local.homelab_fallback)

  homelab_keys         = ["remote", "endpoints", "server_fingerprints", "client_certificate_file", "client_key_file", "project", "fleet_project"]
  homelab_unknown_keys = setsubtract(keys(local.homelab), local.homelab_keys)

  # Only a clone without that file uses this connection, which `homelabctl init` has found.
  homelab_fallback = "{}"
}

check "homelab_file" {
  assert {
    condition     = fileexists(local.homelab_file)
    error_message = "homelab.json is missing, so the provider uses the connection in providers.tf, which may be outdated. Restore the file, and commit it."
  }
}

output "homelab_file" {
  description = "This has no value. It stops a plan that would ignore a key of homelab.json."
  value       = null

  precondition {
    condition     = length(local.homelab_unknown_keys) == 0
    error_message = "homelab.json has unknown keys: ${join(", ", local.homelab_unknown_keys)}. Expected ${join(", ", local.homelab_keys)}."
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

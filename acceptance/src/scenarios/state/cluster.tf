provider "homelab" {
  endpoints          = module.fleet.endpoints
  client_certificate = file("keys/break-glass.crt")
  client_key         = file("keys/break-glass.key")

  # One scenario has lost the password of an app.
  strict = false
}

module "cluster" {
  source               = "./modules/cluster"
  machines             = module.fleet.machines
  metrics_certificates = module.fleet.metrics_certificates
}

resource "homelab_app" "agent" {
  name       = "agent"
  type       = "agent"
  replicas   = "per-node"
  health     = { min_healthy_time = "1s" }
  depends_on = [module.cluster]
}

locals {
  root_certificate = try(var.acme.root_certificate, null)
  root_path        = "/etc/caddy/acme-root.crt"

  # Without an address of its own, a move would change the address that DNS records and port forwards point to.
  placement = { member = var.member, allow_stop = var.address == null ? null : true }

  caddyfile = templatefile("${path.module}/Caddyfile.tftpl", {
    email     = var.email
    directory = try(var.acme.directory, null)
    root_path = local.root_certificate == null ? null : local.root_path
    sites = {
      for host, endpoints in var.sites : host => {
        # Sorted, so that another order of the same replicas doesn't restart the proxy.
        endpoints = sort(distinct(endpoints))
        # No public authority issues certificates for these names.
        is_private = can(regex("\\.(home\\.arpa|internal|lan|local|localhost)$", host))
      }
    }
  })
}

resource "homelab_app" "this" {
  name      = var.name
  type      = "generic-exclusive"
  replicas  = 1
  image     = { reference = var.image }
  service   = { ports = ["443", "80"], address = var.address }
  placement = var.member == null && var.address == null ? null : local.placement
  workload  = var.network == null ? null : { devices = { eth0 = { type = "nic", network = var.network } } }

  files = merge(
    { "/etc/caddy/Caddyfile" = { content = local.caddyfile } },
    local.root_certificate == null ? {} : { (local.root_path) = { content = local.root_certificate } },
  )

  # The check runs inside, because the provider may have no way to reach the bridge in `network`.
  health = {
    check            = { exec = { command = ["wget", "-q", "-Y", "off", "-O", "/dev/null", "http://127.0.0.1:2020"] } }
    min_healthy_time = "3s"
    healthy_deadline = "2m"
  }

  # Caddy keeps its certificates and its ACME account here.
  volumes    = { data = { path = "/data" } }
  on_destroy = var.on_destroy

  standby                   = var.standby
  backup                    = var.backup
  backup_secrets_wo         = var.backup_secrets
  backup_secrets_wo_version = var.backup == null ? null : var.backup_secrets_version
}

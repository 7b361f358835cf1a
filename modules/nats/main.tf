locals {
  devices = sort(var.devices)
  config  = templatefile("${path.module}/nats-server.conf.tftpl", { devices = local.devices })
}

resource "homelab_app" "this" {
  name      = var.name
  type      = "generic-exclusive"
  replicas  = 1
  image     = { reference = var.image }
  service   = { ports = ["${var.port}:4222"], address = var.address }
  placement = var.member == null ? null : { member = var.member }
  workload  = { command = ["--config", "/etc/nats/homelab.conf"] }

  files = {
    "/etc/nats/homelab.conf" = { content = local.config }
    "/etc/nats/server.crt"   = { content = var.certificate }
    "/etc/nats/server.key"   = { secret = "PRIVATE_KEY", mode = "0600" }
  }

  # NATS parses the value of a variable. Without the quotes, a password that begins with a digit would be a number.
  secrets_wo = merge(
    { PRIVATE_KEY = var.private_key, ADMIN_PASSWORD = "\"${var.admin_password}\"" },
    { for name in local.devices : "PASSWORD_${replace(name, "-", "_")}" => "\"${var.device_passwords[name]}\"" },
  )

  # Another set of devices needs other secrets, and another certificate may need another key.
  secrets_wo_version = parseint(substr(sha256(jsonencode([var.secrets_version, local.devices, var.certificate])), 0, 12), 16)

  health = {
    check            = { exec = { command = ["wget", "-q", "-Y", "off", "-O", "/dev/null", "http://127.0.0.1:8222/healthz"] } }
    min_healthy_time = "3s"
    healthy_deadline = "2m"
  }

  volumes    = { data = { path = "/data" } }
  on_destroy = var.on_destroy

  snapshot_before_upgrade = var.snapshot_before_upgrade
  start_without           = var.start_without

  backup                    = var.backup
  backup_secrets_wo         = var.backup_secrets
  backup_secrets_wo_version = var.backup == null ? null : var.backup_secrets_version
}

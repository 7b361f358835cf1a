locals {
  root_certificate    = try(var.acme.root_certificate, null)
  root_path           = "/etc/caddy/acme-root.crt"
  upstream_roots_path = "/etc/caddy/upstream-roots.crt"
  upstream_roots      = compact([for tls in values(var.upstream_tls) : tls.root_certificate])

  # With `--force`, Caddy also reads the certificate files again if the Caddyfile is unchanged.
  reload = { command = ["caddy", "reload", "--force", "--config", "/etc/caddy/Caddyfile", "--adapter", "caddyfile"] }

  # Without an address of its own, a move would change the address that DNS records and port forwards point to.
  placement = { member = var.member, allow_stop = var.address == null ? null : true }

  # No public authority issues certificates for these names.
  has_private_name = { for host in keys(var.sites) : host => can(regex("\\.(home\\.arpa|internal|lan|local|localhost)$", host)) }
  is_https         = { for host, endpoints in var.sites : host => anytrue([for one in endpoints : startswith(one, "https://")]) }

  # The 11 of `caddy:2.11-alpine`; null if the tag doesn't say.
  caddy_minor = try(tonumber(regex(":v?2\\.([0-9]+)[^/]*$", var.image)[0]), null)

  # Caddy 2.6 refuses `stream_close_delay`. A digest without a version may be that old.
  can_keep_streams = local.caddy_minor == null ? !strcontains(var.image, "@") : local.caddy_minor >= 7

  caddyfile = templatefile("${path.module}/Caddyfile.tftpl", {
    email               = var.email
    directory           = try(var.acme.directory, null)
    root_path           = local.root_certificate == null ? null : local.root_path
    upstream_roots_path = local.upstream_roots_path
    trusted_proxies     = local.trusted_proxies
    stream_close_delay  = coalesce(var.stream_close_delay, local.can_keep_streams ? "24h" : "0s")

    has_private_networks = try(length(var.private_networks), 0) > 0
    sites = {
      for host, endpoints in var.sites : host => {
        # Sorted, so that another order of the same replicas doesn't reload the proxy.
        endpoints        = sort(distinct(endpoints))
        has_private_name = local.has_private_name[host]
        is_https         = local.is_https[host]
        certificate      = local.certificates[host]
        access           = local.access[host]
        tls              = lookup(var.upstream_tls, host, null)
      }
    }
  })
}

resource "homelab_app" "this" {
  name     = var.name
  type     = "generic-exclusive"
  replicas = 1
  image    = { reference = var.image }
  service  = { ports = ["443", "80"], address = var.address }

  private_networks = var.private_networks
  # Without a private network, a site may lead to the address of an app on the member's bridge.
  reaches_all_ports = try(length(var.private_networks), 0) == 0

  workload = {
    devices = var.network == null ? null : { eth0 = { type = "nic", network = var.network } }
    # A reload closes Caddy's old socket. With this, Linux gives its waiting connections to the new one, and resets none.
    config = { "linux.sysctl.net.ipv4.tcp_migrate_req" = "1" }
  }

  files = merge(
    {
      "/etc/caddy/Caddyfile"      = { content = local.caddyfile, reload = local.reload }
      (local.upstream_roots_path) = { content = join("\n", local.upstream_roots), reload = local.reload }
    },
    local.root_certificate == null ? {} : { (local.root_path) = { content = local.root_certificate, reload = local.reload } },
  )

  # The check runs inside, because the provider may have no way to reach the bridge in `network`.
  health = {
    check            = { exec = { command = ["wget", "-q", "-Y", "off", "-O", "/dev/null", "http://127.0.0.1:2020"] } }
    min_healthy_time = "3s"
    healthy_deadline = "2m"
  }

  # Caddy keeps its certificates and its ACME account in `data`.
  volumes = merge(
    { data = { path = "/data" } },
    local.has_dns ? { certificates = merge(local.certificates_volume, { read_only = true }) } : {},
  )
  on_destroy = var.on_destroy

  snapshot_before_upgrade = local.has_dns ? null : var.snapshot_before_upgrade
  start_without           = var.start_without

  # With the DNS challenge, the stack has the member, the copies and the backups.
  stack                     = one(homelab_stack.this[*].name)
  placement                 = local.has_dns || var.member == null && var.address == null ? null : local.placement
  standby                   = local.has_dns ? null : var.standby
  backup                    = local.has_dns ? null : var.backup
  backup_secrets_wo         = local.has_dns ? null : var.backup_secrets
  backup_secrets_wo_version = local.has_dns || var.backup == null ? null : var.backup_secrets_version

  # Caddy refuses a Caddyfile that names a missing certificate.
  depends_on = [homelab_job.issue]

  lifecycle {
    precondition {
      condition     = length(var.trusted_proxies) == 0 || coalesce(local.caddy_minor, 8) >= 8
      error_message = "`trusted_proxies` needs Caddy 2.8 or later, but `image` is ${var.image}. Choose a newer image."
    }
    precondition {
      condition     = length(local.unknown_hosts) == 0
      error_message = "`access` or `upstream_tls` has ${jsonencode(local.unknown_hosts)}, but `sites` doesn't. Use the same host name in both."
    }
    precondition {
      condition     = length(local.unknown_networks) == 0
      error_message = "`allow` names ${join(" and ", local.unknown_networks)}. Expected \"lan\", \"everyone\" or a key of `networks`."
    }
    precondition {
      condition     = alltrue([for host in keys(var.upstream_tls) : lookup(local.is_https, host, true)])
      error_message = "A site in `upstream_tls` has no HTTPS endpoint. Write its endpoint like \"https://192.168.1.5:5001\"."
    }
  }
}

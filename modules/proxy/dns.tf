# Gets certificates with the DNS challenge. Jobs run lego, and share a volume with Caddy through a stack.

variable "dns" {
  description = "Certificates by the DNS challenge, which needs no open port. `provider` and `environment` are those of lego."
  type = object({
    provider               = string
    domains                = list(string)
    environment            = optional(map(string), {})
    resolvers              = optional(list(string), [])
    skip_propagation_check = optional(bool, false)
    propagation_seconds    = optional(number, 120)
    renew_days             = optional(number)
    image                  = optional(string, "goacme/lego:v4.35.2")
  })
  default = null

  validation {
    condition     = var.dns == null || can(regex("^[a-z0-9-]+$", var.dns.provider))
    error_message = "`dns.provider` is not the code of a DNS provider in lego. Write it like \"cloudflare\"."
  }

  validation {
    condition = var.dns == null || try(length(var.dns.domains) > 0 && alltrue([
      for domain in var.dns.domains :
      length(domain) <= 240 && can(regex("^(\\*\\.)?([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\\.)+[a-z]([a-z0-9-]{0,61}[a-z0-9])?$", domain))
    ]), false)
    error_message = "`dns.domains` is empty, or has no host name. Write it like [\"*.home.example.org\"], in lower case."
  }

  validation {
    condition     = var.dns == null || try(alltrue([for one in var.dns.resolvers : can(regex("^[a-z0-9][a-z0-9.-]*(:[0-9]{1,5})?$", one))]), false)
    error_message = "An entry of `dns.resolvers` is not an address. Write it like \"9.9.9.9:53\"."
  }

  validation {
    condition     = var.dns == null || can(regex("^[1-9][0-9]{0,3}$", var.dns.propagation_seconds))
    error_message = "`dns.propagation_seconds` is not a whole number from 1 to 9999. Write it like 120."
  }

  validation {
    condition     = try(var.dns.renew_days, null) == null || can(regex("^[1-9][0-9]{0,2}$", var.dns.renew_days))
    error_message = "`dns.renew_days` is not a whole number from 1 to 999. Write it like 30."
  }
}

variable "dns_secrets" {
  description = "The secret variables of lego's DNS provider, such as `CF_DNS_API_TOKEN`. They are write-only."
  type        = map(string)
  default     = null
  ephemeral   = true

  validation {
    condition     = var.dns_secrets == null || var.dns != null
    error_message = "`dns_secrets` needs `dns`. Set `dns`, or remove `dns_secrets`."
  }
}

variable "dns_secrets_version" {
  description = "Raise this number whenever you change `dns_secrets`."
  type        = number
  default     = 1
  nullable    = false
}

locals {
  has_dns             = var.dns != null
  domains             = distinct(try(var.dns.domains, []))
  certificates_volume = { from_stack = "certificates", path = "/certificates" }

  # Another server or account gets a new folder. Otherwise lego would keep a certificate of a staging server.
  lego_path = "/certificates/${substr(sha256(jsonencode([try(var.acme.directory, null), var.email])), 0, 8)}"

  # The path of each site's certificate and key without the ending; null if Caddy gets the certificate itself.
  certificates = {
    for host in keys(var.sites) : host => try([
      for name in [host, replace(host, "/^[^.]+/", "*")] : "${local.lego_path}/certificates/${replace(name, "*", "_")}" if contains(local.domains, name)
    ][0], null)
  }

  unused_domains = setsubtract(local.domains, flatten([for host in keys(var.sites) : [host, replace(host, "/^[^.]+/", "*")]]))

  lego_files = merge(
    { "/certificates.sh" = { content = replace(file("${path.module}/certificates.sh"), "\r\n", "\n") } },
    local.root_certificate == null ? {} : { "/acme-root.crt" = { content = local.root_certificate } },
  )
  lego = !local.has_dns ? null : {
    entrypoint = concat(
      ["/bin/sh", "/certificates.sh", "--accept-tos", "--email=${coalesce(var.email, "unset")}", "--dns=${var.dns.provider}"],
      var.acme == null ? [] : ["--server=${var.acme.directory}"],
      [for resolver in var.dns.resolvers : "--dns.resolvers=${resolver}"],
    )
    environment = merge(
      var.dns.environment,
      { DOMAINS = join(" ", local.domains), LEGO_PATH = local.lego_path },
      var.dns.skip_propagation_check ? { PROPAGATION_WAIT = "${var.dns.propagation_seconds}s" } : {},
      var.dns.renew_days == null ? {} : { RENEW_DAYS = tostring(var.dns.renew_days) },
      local.root_certificate == null ? {} : { LEGO_CA_CERTIFICATES = "/acme-root.crt" },
    )
    devices = var.network == null ? null : { eth0 = { type = "nic", network = var.network } }
  }

  # lego waits once for each domain.
  lego_timeout = "${30 + ceil(length(local.domains) * try(var.dns.skip_propagation_check ? var.dns.propagation_seconds : 0, 0) / 60)}m"

  # Let's Encrypt asks clients not to renew at the same minute.
  minute = parseint(substr(sha256(jsonencode(local.domains)), 0, 4), 16) % 60
}

check "each_domain_has_a_site" {
  assert {
    condition     = length(local.unused_domains) == 0
    error_message = "No site uses the certificate for ${jsonencode(local.unused_domains)} in `dns.domains`. For the names below a domain, write \"*.home.example.org\"."
  }
}

resource "homelab_stack" "this" {
  count = local.has_dns ? 1 : 0

  name       = var.name
  member     = var.member
  allow_stop = local.placement.allow_stop
  volumes    = { certificates = {} }
  on_destroy = var.on_destroy

  snapshot_before_upgrade = var.snapshot_before_upgrade
  start_without           = var.start_without

  standby                   = var.standby
  backup                    = var.backup
  backup_secrets_wo         = var.backup_secrets
  backup_secrets_wo_version = var.backup == null ? null : var.backup_secrets_version

  lifecycle {
    # If `dns` is removed, the app must leave the stack before the stack goes.
    create_before_destroy = true

    precondition {
      condition     = var.email != null
      error_message = "`dns` needs `email`, the contact address of your ACME account."
    }
  }
}

resource "homelab_job" "issue" {
  count = local.has_dns ? 1 : 0

  name               = "${var.name}-issue"
  stack              = homelab_stack.this[0].name
  image              = { reference = var.dns.image }
  timeout            = local.lego_timeout
  workload           = local.lego
  files              = local.lego_files
  volumes            = { certificates = local.certificates_volume }
  secrets_wo         = var.dns_secrets
  secrets_wo_version = var.dns_secrets_version
}

resource "homelab_job" "renew" {
  count = local.has_dns ? 1 : 0

  name               = "${var.name}-renew"
  schedule           = "${local.minute} 3,15 * * *"
  stack              = homelab_stack.this[0].name
  image              = { reference = var.dns.image }
  timeout            = local.lego_timeout
  workload           = local.lego
  files              = local.lego_files
  volumes            = { certificates = local.certificates_volume }
  secrets_wo         = var.dns_secrets
  secrets_wo_version = var.dns_secrets_version

  depends_on = [homelab_job.issue]
}

# Caddy reads a certificate file only when it loads its configuration.
resource "homelab_job" "reload" {
  count = local.has_dns ? 1 : 0

  name     = "${var.name}-reload"
  schedule = "${local.minute} 4,16 * * *"
  timeout  = "5m"
  exec = {
    app = homelab_app.this.name
    command = concat(
      ["/bin/sh", "-c", "sum=$(cat \"$0\"/*.crt | md5sum); [ \"$sum\" = \"$(cat /tmp/loaded 2>/dev/null)\" ] || { \"$@\" && echo \"$sum\" >/tmp/loaded; }"],
      ["${local.lego_path}/certificates"],
      local.reload.command,
    )
  }
}

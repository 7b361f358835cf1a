# Host names, endpoints and the ACME settings are written into a Caddyfile. So their validations allow no character that is
# special there.

locals {
  host_pattern     = "^([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\\.)+[a-z]([a-z0-9-]{0,61}[a-z0-9])?$"
  endpoint_pattern = "^(?:http://|(?P<https>https://))?[a-z0-9][a-z0-9._-]{0,252}:(?P<port>[1-9][0-9]{0,4})$"
  port_advice      = "To choose one port of an app, write homelab_app.NAME.endpoints_by_port[\"8080\"]."
}

variable "sites" {
  description = "Host name → the name and the port of an app on a private network, the endpoints of one port of an app, or the address of another machine. A site without endpoints answers with status 503."
  type        = map(list(string))
  nullable    = false

  validation {
    condition     = length(var.sites) > 0
    error_message = "`sites` is empty. Add one, such as { \"feeds.example.org\" = [\"feeds:8080\"] }."
  }

  validation {
    condition     = alltrue([for host in keys(var.sites) : length(host) <= 253 && can(regex(local.host_pattern, host))])
    error_message = "The keys ${jsonencode([for host in keys(var.sites) : host if length(host) > 253 || !can(regex(local.host_pattern, host))])} of `sites` are not host names. Write them like \"feeds.example.org\": in lower case, without a scheme, a port or a wildcard."
  }

  validation {
    condition     = alltrue([for endpoints in var.sites : endpoints != null])
    error_message = "The endpoints of ${jsonencode([for host, endpoints in var.sites : host if endpoints == null])} are null. Put the app and the proxy on a private network, and write [\"NAME:PORT\"]. Or add `service` or `lan.ports` to the app."
  }

  validation {
    condition = alltrue([
      for endpoints in var.sites :
      alltrue([for one in endpoints : try(regex(local.endpoint_pattern, one).port <= 65535, false)]) if endpoints != null
    ])
    error_message = join("\n", [
      for host, endpoints in var.sites :
      "The site ${host} leads to ${jsonencode(endpoints)}, but each endpoint must be a name or an address with a TCP port. Write it like \"feeds:8080\" or \"https://192.168.1.5:5001\". ${local.port_advice}"
      if !alltrue([for one in coalesce(endpoints, []) : try(regex(local.endpoint_pattern, one).port <= 65535, false)])
    ])
  }

  validation {
    condition = alltrue([
      for endpoints in var.sites :
      length(distinct(flatten([for one in compact(endpoints) : regexall(local.endpoint_pattern, one)]))) <= 1 if endpoints != null
    ])
    error_message = join("\n", [
      for host, endpoints in var.sites :
      "The site ${host} leads to several ports or schemes: ${jsonencode(endpoints)}. ${local.port_advice}"
      if length(distinct(flatten([for one in compact(coalesce(endpoints, [])) : regexall(local.endpoint_pattern, one)]))) > 1
    ])
  }
}

variable "upstream_tls" {
  description = "Host name → how the proxy verifies an HTTPS endpoint of that site. By default it needs a certificate of a public authority."
  type = map(object({
    server_name          = optional(string)
    root_certificate     = optional(string)
    insecure_skip_verify = optional(bool)
  }))
  default  = {}
  nullable = false

  validation {
    condition     = alltrue([for tls in var.upstream_tls : tls.server_name == null || can(regex("^[a-z0-9][a-z0-9.-]{0,252}$", tls.server_name))])
    error_message = "A `server_name` in `upstream_tls` is not a host name. Write it like \"nas.home.arpa\"."
  }

  validation {
    condition     = alltrue([for tls in var.upstream_tls : tls.root_certificate == null || can(regex("-----BEGIN CERTIFICATE-----", tls.root_certificate))])
    error_message = "A `root_certificate` in `upstream_tls` is not a certificate in PEM form. Write file(\"nas.crt\")."
  }
}

variable "name" {
  description = "The name of the app."
  type        = string
  default     = "proxy"
  nullable    = false
}

variable "image" {
  description = "The image of Caddy. Change it to upgrade."
  type        = string
  default     = "caddy:2.11"
  nullable    = false
}

variable "stream_close_delay" {
  description = "How long WebSockets stay open after a reload; 24h if unset. Caddy 2.6 needs `0s`, which is the default if `image` names that version, or has a digest and no version."
  type        = string
  default     = null

  validation {
    condition     = var.stream_close_delay == null || can(regex("^[0-9]{1,5}[smh]$", var.stream_close_delay))
    error_message = "`stream_close_delay` is not a duration. Write it like \"24h\", \"5m\" or \"0s\"."
  }
}

variable "email" {
  description = "The contact address of your ACME account."
  type        = string
  default     = null

  validation {
    condition     = var.email == null || can(regex("^[A-Za-z0-9._+-]{1,64}@[A-Za-z0-9.-]{1,253}$", var.email))
    error_message = "`email` is not an e-mail address. Write it like \"admin@example.org\"."
  }
}

variable "acme" {
  description = "Another ACME server for all sites: the URL of its directory, and its root certificate in PEM form if that is not a public one."
  type = object({
    directory        = string
    root_certificate = optional(string)
  })
  default = null

  validation {
    condition     = var.acme == null || can(regex("^https://[A-Za-z0-9.-]+(:[0-9]{1,5})?(/[A-Za-z0-9._~/-]*)?$", var.acme.directory))
    error_message = "`acme.directory` is not an HTTPS URL. Write it like \"https://ca.home.arpa/acme/directory\", without a login or a query."
  }

  validation {
    condition     = try(var.acme.root_certificate, null) == null || can(regex("-----BEGIN CERTIFICATE-----", var.acme.root_certificate))
    error_message = "`acme.root_certificate` is not a certificate in PEM form. Write file(\"root.crt\")."
  }
}

variable "address" {
  description = "A LAN address of the proxy's own, which needs the agent and lets the proxy move. If unset, it uses the ports 80 and 443 of its member."
  type        = string
  default     = null
}

variable "member" {
  description = "The member that runs the proxy. If unset, the provider chooses one."
  type        = string
  default     = null
}

variable "network" {
  description = "The managed bridge of the proxy's network card. If unset, the card comes from the profile `default`."
  type        = string
  default     = null
}

variable "private_networks" {
  description = "The names of the private networks on which the proxy reaches apps by name. A change restarts the proxy."
  type        = set(string)
  default     = null
}

variable "snapshot_before_upgrade" {
  description = "Whether an apply takes a snapshot before a change, as `snapshot_before_upgrade` of homelab_app."
  type        = bool
  default     = null
}

variable "start_without" {
  description = "The data that an apply may leave behind in strict mode, as `start_without` of homelab_app."
  type        = list(string)
  default     = null
}

variable "on_destroy" {
  description = "Whether a destroy deletes the certificates. It takes effect only after an apply."
  type        = object({ delete_volumes = optional(bool) })
  default     = null
}

variable "standby" {
  description = "The copy of the certificates on a second member, as `standby` of homelab_app. An automatic failover needs `address`."
  type        = any
  default     = null
}

variable "backup" {
  description = "The backups of the volume, as `backup` of homelab_app."
  type        = any
  default     = null
}

variable "backup_secrets" {
  description = "The secrets of the backups, as `backup_secrets_wo` of homelab_app."
  type        = map(string)
  default     = null
  ephemeral   = true
}

variable "backup_secrets_version" {
  description = "Raise this number whenever you change `backup_secrets`."
  type        = number
  default     = 1
  nullable    = false
}

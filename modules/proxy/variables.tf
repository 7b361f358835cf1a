# Host names, endpoints and the ACME settings are written into a Caddyfile. So their validations allow no character that is
# special there.

variable "sites" {
  description = "Host name → the `endpoints` of the app that answers for it, or the address of another machine. A site without endpoints answers with status 503."
  type        = map(list(string))
  nullable    = false

  validation {
    condition     = length(var.sites) > 0
    error_message = "`sites` is empty. Add one, such as { \"feeds.example.org\" = homelab_app.feeds.endpoints }."
  }

  validation {
    condition = alltrue([
      for host in keys(var.sites) :
      length(host) <= 253 && can(regex("^([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\\.)+[a-z]([a-z0-9-]{0,61}[a-z0-9])?$", host))
    ])
    error_message = "A key of `sites` is not a host name. Write it like \"feeds.example.org\": in lower case, without a scheme, a port or a wildcard."
  }

  validation {
    condition     = alltrue([for endpoints in var.sites : endpoints != null])
    error_message = "The endpoints of ${jsonencode([for host, endpoints in var.sites : host if endpoints == null])} are null. Add `service` to the app."
  }

  validation {
    condition = alltrue(flatten([
      for endpoints in var.sites : [
        for endpoint in endpoints :
        try(tonumber(regex("^(?:https?://)?[a-z0-9][a-z0-9.-]{0,252}:([1-9][0-9]{0,4})$", endpoint)[0]) <= 65535, false)
      ] if endpoints != null
    ]))
    error_message = "An endpoint in `sites` is not an address with a TCP port. Write it like \"192.168.1.210:8080\" or \"https://192.168.1.5:5001\", and leave UDP endpoints out."
  }

  validation {
    condition = alltrue([
      for endpoints in var.sites :
      length(distinct([for endpoint in endpoints : try(regex("^(https://)?.*:([0-9]+)$", endpoint), ["", ""])])) <= 1 if endpoints != null
    ])
    error_message = "A site has endpoints with different ports or schemes. Choose the port of the web server: [for e in homelab_app.NAME.endpoints : e if endswith(e, \":8080\")]."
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

variable "network" {
  description = "The LAN that the machines are in. `static_range` is a range that its DHCP server doesn't use, as `first-last`."
  type = object({
    name         = optional(string, "lan")
    cidr         = string
    gateway      = string
    dns          = list(string)
    static_range = string
  })
  nullable = false
}

variable "machines" {
  description = <<-EOT
    The machines by name. `role` is `bootstrap` for the machine that creates the cluster, and `join` for the others. `pin` and
    `overlay_pin` choose an address. `disk`, `security` and `extra_files` become `install_disk`, `security` and `extra_files` of
    homelab_instance and homelab_seed. Change `rotate` to get new keys, or `rotate_metrics` to get only a new metrics certificate.
  EOT
  type = map(object({
    mac         = string
    role        = optional(string, "join")
    pin         = optional(string)
    overlay_pin = optional(string)
    disk = optional(object({
      id         = optional(string)
      bus        = optional(string)
      min_size   = optional(string)
      max_size   = optional(string)
      sort_order = optional(string)
    }))
    security = optional(object({
      tpm         = optional(bool)
      secure_boot = optional(bool)
    }))
    extra_files    = optional(map(string))
    rotate         = optional(string)
    rotate_metrics = optional(string)
  }))
  nullable = false

  validation {
    condition     = length([for machine in var.machines : machine if machine.role == "bootstrap"]) == 1
    error_message = "Exactly one machine has the role \"bootstrap\": the cluster begins with it. All others have \"join\". To replace that machine, give its role to a member that still runs."
  }
}

variable "break_glass_certificate" {
  description = "The operator's own client certificate, in PEM form; every machine trusts it. `homelabctl cert new` creates it."
  type        = string
  nullable    = false
}

variable "joiner_certificate" {
  description = "The client certificate that joins machines to the cluster, in PEM form. Only joining machines trust it."
  type        = string
  default     = null
}

variable "overlay" {
  description = <<-EOT
    A WireGuard overlay for managing the machines remotely; none if unset. The machines connect to `hub`.
    `peers` are the operators' devices by name; they reach the machines through the hub. A peer without an address gets the next
    free one. `base_port` is the `--base-port` that you give to `homelabctl tunnel`.
  EOT
  type = object({
    name = optional(string, "wg")
    cidr = optional(string, "10.100.0.0/24")
    hub = object({
      endpoint   = string
      public_key = string
    })
    keepalive = optional(number)
    base_port = optional(number, 18000)
    peers = optional(map(object({
      public_key = string
      address    = optional(string)
    })), {})
  })
  default = null

  validation {
    condition     = length(setintersection(keys(var.machines), keys(try(var.overlay.peers, {})))) == 0
    error_message = "A peer of the overlay has the name of a machine. Both get their addresses by name: choose another name for the peer."
  }

  # The key becomes a line of the hub's file, so it must not add other lines. homelab_network checks the names.
  validation {
    condition     = alltrue([for peer in try(var.overlay.peers, {}) : !can(regex("[\\r\\n]", trimspace(peer.public_key)))])
    error_message = "The public key of a peer of the overlay has several lines. Expected the one line that `wg pubkey` prints."
  }

  validation {
    condition     = var.overlay == null ? true : var.overlay.base_port >= 1 && var.overlay.base_port <= 65533 && var.overlay.base_port % 1 == 0
    error_message = "The base_port of the overlay is not valid. Expected a whole number from 1 to 65533, such as 19000."
  }
}

variable "output" {
  description = "The folder and the format of the seed files. If unset, the seeds are only in the state."
  type = object({
    folder = string
    format = optional(string, "tar")
  })
  default = null
}

variable "encrypt_to" {
  description = "The age recipients (`age1…`) that can read the written seeds."
  type        = list(string)
  default     = null
}

variable "applications" {
  description = "The applications that IncusOS installs at its first start; `[\"incus-lts-7.0\"]` for a new machine if unset."
  type        = list(string)
  default     = null
}

variable "update" {
  description = "How IncusOS keeps itself up to date; its own defaults if unset."
  type = object({
    channel         = optional(string)
    auto_reboot     = optional(bool)
    check_frequency = optional(string)
    maintenance_windows = optional(list(object({
      start_day_of_week = optional(string)
      start_hour        = optional(number)
      start_minute      = optional(number)
      end_day_of_week   = optional(string)
      end_hour          = optional(number)
      end_minute        = optional(number)
    })))
  })
  default = null
}

variable "time" {
  description = "The machines' time zone, such as `Europe/Vienna`, and time servers. The hours of maintenance windows are in this zone; UTC if unset."
  type = object({
    timezone    = optional(string)
    ntp_servers = optional(list(string))
  })
  default = null
}

variable "proxy" {
  description = "The HTTP proxy through which IncusOS downloads updates and applications, as `proxy` of homelab_seed; none if unset."
  type = object({
    host     = string
    use_tls  = optional(bool)
    username = optional(string)
    password = optional(string)
    no_proxy = optional(list(string))
  })
  default   = null
  sensitive = true
}

variable "tailscale" {
  description = "Joins every machine to a Tailscale network, as `tailscale` of homelab_seed. Several machines need a reusable `auth_key`, or `tailscale_auth_keys`."
  type = object({
    enabled                    = optional(bool)
    login_server               = optional(string)
    auth_key                   = optional(string)
    accept_routes              = optional(bool)
    accept_dns                 = optional(bool)
    advertised_routes          = optional(list(string))
    advertise_exit_node        = optional(bool)
    exit_node                  = optional(string)
    exit_node_allow_lan_access = optional(bool)
    serve_enabled              = optional(bool)
    serve_port                 = optional(number)
    serve_service              = optional(string)
    port                       = optional(number)
  })
  default   = null
  sensitive = true
}

variable "tailscale_auth_keys" {
  description = "Machine → its own auth key, in place of `tailscale.auth_key`. Without `tailscale`, only these machines join the Tailscale network."
  type        = map(string)
  default     = {}
  nullable    = false
  sensitive   = true

  validation {
    condition     = length(setsubtract(keys(var.tailscale_auth_keys), keys(var.machines))) == 0
    error_message = "`tailscale_auth_keys` names a machine that `machines` doesn't have. Use the same name in both."
  }
}

variable "incusos_release" {
  description = "The release of IncusOS on the media; the oldest supported one if unset."
  type        = string
  default     = null
}

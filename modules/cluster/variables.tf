variable "machines" {
  description = <<-EOT
    The machines by name, usually `machines` of the module `fleet`. Exactly one has the role `bootstrap`; the others join it.
  EOT
  type = map(object({
    address = string
    role    = optional(string, "join")
  }))
  nullable = false

  validation {
    condition     = length([for machine in var.machines : machine if machine.role == "bootstrap"]) == 1
    error_message = "Exactly one machine has the role \"bootstrap\": the cluster begins with it. All others have \"join\"."
  }
}

variable "members" {
  description = <<-EOT
    Settings of single members, by machine name. The provider doesn't change settings that you leave out.
    `server_fingerprint` is the machine's fingerprint before it joins. `state` is `online` or `evacuated`.
    `allow_lockout` lets an apply in strict mode remove a member that runs IncusOS.
    `on_destroy` replaces the input of that name for this member.
  EOT
  type = map(object({
    server_fingerprint = optional(string)
    groups             = optional(list(string))
    config             = optional(map(string))
    failure_domain     = optional(string)
    state              = optional(string)
    allow_lockout      = optional(bool)
    on_destroy         = optional(object({ evacuate = optional(bool), force = optional(bool) }))
  }))
  default  = {}
  nullable = false

  validation {
    condition     = length(setsubtract(keys(var.members), keys(var.machines))) == 0
    error_message = "Something is declared of a member that is no machine: ${join(", ", setsubtract(keys(var.members), keys(var.machines)))}."
  }
}

variable "storage" {
  description = "The storage pool of every member. If unset, IncusOS members have the pool `local`, and other systems get none."
  type = object({
    pool   = string
    driver = string
    source = optional(string)
  })
  default = null
}

variable "metrics_certificates" {
  description = "Machine → the client certificate that may read its metrics, in PEM form."
  type        = map(string)
  default     = {}
  nullable    = false
}

variable "os" {
  description = "The IncusOS settings of every member, as `os` of homelab_cluster_member."
  type        = any
  default     = null
}

variable "syslog_to_collector" {
  description = <<-EOT
    Whether each IncusOS member sends its journal to port 514 of its own address, over TCP in the format RFC 5424.
    An app of type `alloy` with that port in its `service` receives it.
  EOT
  type        = bool
  default     = false
  nullable    = false

  validation {
    condition     = !var.syslog_to_collector || try(var.os.syslog, null) == null
    error_message = "`syslog_to_collector` and `os.syslog` are both set, but IncusOS sends its journal to only one address. Remove one of them."
  }
  validation {
    condition     = !var.syslog_to_collector || alltrue([for machine in var.machines : can(regex("^\\d+(\\.\\d+){3}(:\\d+)?$", machine.address))])
    error_message = "`syslog_to_collector` needs an IPv4 address in `address` of every machine. Write addresses instead of host names."
  }
}

variable "wait" {
  description = "Whether the apply waits for the machines that join. With `false`, the agent joins them when they start."
  type        = bool
  default     = null
}

variable "on_destroy" {
  description = "Whether the removal of a member may evacuate it or delete its data. Apply this before the destroy."
  type = object({
    evacuate = optional(bool)
    force    = optional(bool)
  })
  default = null
}

variable "timeouts" {
  description = "The timeouts of each member. A create has an hour if unset, because it waits for the installation."
  type = object({
    create = optional(string)
    update = optional(string)
    delete = optional(string)
  })
  default = null
}

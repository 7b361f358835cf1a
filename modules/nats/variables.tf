# Names and passwords become part of the server's configuration. So their validations allow no character that is special there.

variable "devices" {
  description = "The names of the devices. Each gets the user `device-NAME`."
  type        = set(string)
  nullable    = false

  validation {
    condition     = alltrue([for name in var.devices : can(regex("^[a-z0-9]([a-z0-9-]{0,46}[a-z0-9])?$", name))])
    error_message = "A name in `devices` is not valid. Use 1 to 48 lower-case letters, digits and hyphens, with no hyphen first or last."
  }
}

variable "device_passwords" {
  description = "Device name → its password."
  type        = map(string)
  nullable    = false
  ephemeral   = true
  sensitive   = true

  validation {
    condition     = alltrue([for name in var.devices : can(regex("^[A-Za-z0-9_+/=.-]{16,128}$", var.device_passwords[name]))])
    error_message = "Each of `devices` needs a password of 16 to 128 letters, digits and characters of \"_+/=.-\". Create one with `openssl rand -hex 16`."
  }
}

variable "admin_password" {
  description = "The password of the user `admin`, for the provider and homelabctl."
  type        = string
  nullable    = false
  ephemeral   = true
  sensitive   = true

  validation {
    condition     = can(regex("^[A-Za-z0-9_+/=.-]{16,128}$", var.admin_password))
    error_message = "`admin_password` needs 16 to 128 letters, digits and characters of \"_+/=.-\". Create one with `openssl rand -hex 16`."
  }

  validation {
    condition     = !contains(values(var.device_passwords), var.admin_password)
    error_message = "A device has the password of the administrator, and so would have all rights. Give each its own."
  }
}

variable "certificate" {
  description = "The server's certificate in PEM form. It must name each host or address under which devices and operators reach the server."
  type        = string
  nullable    = false
}

variable "private_key" {
  description = "The key of the certificate, in PEM form."
  type        = string
  nullable    = false
  ephemeral   = true
  sensitive   = true
}

variable "secrets_version" {
  description = "Raise this number when you change a password."
  type        = number
  default     = 1
  nullable    = false
}

variable "name" {
  description = "The name of the app."
  type        = string
  default     = "nats"
  nullable    = false
}

variable "image" {
  description = "The image of NATS, 2.10 or newer. It must have `wget`, as the Alpine variant does."
  type        = string
  default     = "nats:2.14-alpine"
  nullable    = false
}

variable "port" {
  description = "The port that devices and operators connect to."
  type        = number
  default     = 4222
  nullable    = false
}

variable "address" {
  description = "A LAN address of the server's own. It needs the agent. If unset, the server answers at its member's address."
  type        = string
  default     = null
}

variable "member" {
  description = "The member that runs the server. If unset, the provider chooses once."
  type        = string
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
  description = "`{ delete_volumes = true }` deletes the server's data with the app."
  type        = object({ delete_volumes = bool })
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

variable "state_key" {
  type      = string
  sensitive = true
  ephemeral = true
}

variable "secrets_path" {
  type    = string
  default = "secrets.json"
}

ephemeral "homelab_secrets" "project" {
  content    = file(var.secrets_path)
  passphrase = var.state_key
}

locals {
  secrets         = ephemeral.homelab_secrets.project.values
  secret_versions = jsondecode(file(var.secrets_path)).versions
}

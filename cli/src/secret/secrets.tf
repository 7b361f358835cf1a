# `homelabctl secret` edits secrets.json, which is encrypted. Commit it with this file.
ephemeral "homelab_secrets" "project" {
  content    = local.secrets_file
  passphrase = var.state_key
}

locals {
  secrets_file    = file("${path.module}/secrets.json")
  secrets         = ephemeral.homelab_secrets.project.values
  secret_versions = try(jsondecode(local.secrets_file).versions, {}) # The provider explains a damaged file.
}

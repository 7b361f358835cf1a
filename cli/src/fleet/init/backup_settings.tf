# Each stack or app with `backup = local.backup` uses these settings. `homelabctl convert` writes that line.
# To turn backups on, run `homelabctl secret generate backup_password`, and replace `null` with a value like this:
#
#   {
#     nfs                = { server = "nas.lan", export = "/volume1/backups" }
#     repository         = "homelab"
#     every              = "1d"
#     secrets_wo         = { RESTIC_PASSWORD = local.secrets.backup_password }
#     secrets_wo_version = local.secret_versions.backup_password
#   }
locals {
  backup = null
}

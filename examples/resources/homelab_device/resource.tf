variable "garage_password" {
  type      = string
  ephemeral = true
}

resource "homelab_device" "garage" {
  name   = "garage"
  labels = { role = "sensor" }

  # The apply checks that this login can read the device's own apps, and no others.
  password_wo         = var.garage_password
  password_wo_version = 1
}

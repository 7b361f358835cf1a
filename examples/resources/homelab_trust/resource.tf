variable "certificates" {
  description = "Certificates in PEM form, such as file(\"keys/break-glass.crt\")."
  type        = object({ break_glass = string, joiner = string, laptop = string })
}

resource "homelab_trust" "this" {
  break_glass_certificate = var.certificates.break_glass
  joiner_certificate      = var.certificates.joiner
  client_certificates     = { laptop = var.certificates.laptop }
}


variable "state_key" {
  description = "The passphrase of secrets.json."
  type        = string
  sensitive   = true
  ephemeral   = true
}


variable "state_key" {
  description = "The key or the passphrase of secrets.json."
  type        = string
  sensitive   = true
  ephemeral   = true
}

variable "state_key" {
  description = "The passphrase of the state, at least 16 characters. Keep it: nothing else opens the state."
  type        = string
  sensitive   = true
  ephemeral   = true
}

terraform {
  encryption {
    key_provider "pbkdf2" "key_1" {
      passphrase = var.state_key
    }
    method "aes_gcm" "key_1" {
      keys = key_provider.pbkdf2.key_1
    }

    state {
      method   = method.aes_gcm.key_1
      enforced = true
    }
    plan {
      method   = method.aes_gcm.key_1
      enforced = true
    }
  }
}

# `homelabctl key new` is changing the key. If it has stopped, run it again.
# Each state opens with the key that it has: the old one or the new one.
variable "state_key" {
  type      = string
  sensitive = true
  ephemeral = true
}

terraform {
  encryption {
    key_provider "pbkdf2" "key_1" {
      passphrase = var.state_key
    }
    method "aes_gcm" "key_1" {
      keys = key_provider.pbkdf2.key_1
    }

    key_provider "pbkdf2" "key_next" {
      passphrase = var.state_key
    }
    method "aes_gcm" "key_next" {
      keys = key_provider.pbkdf2.key_next
    }

    state {
      method   = method.aes_gcm.key_1
      enforced = true
      fallback {
        method = method.aes_gcm.key_next
      }
    }
    plan {
      method   = method.aes_gcm.key_1
      enforced = true
    }
  }
}

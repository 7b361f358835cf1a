# In each shell, run: export TF_VAR_state_key=$(homelabctl key)
variable "state_key" {
  description = "The key of the state and of the secrets. `homelabctl key` prints it."
  type        = string
  sensitive   = true
  ephemeral   = true

  validation {
    condition     = startswith(sha256(var.state_key), "FINGERPRINT")
    error_message = "TF_VAR_state_key doesn't have the key of this project. Run: export TF_VAR_state_key=$(homelabctl key)"
  }
}

terraform {
  encryption {
    # The key is random, so the cheapest settings that OpenTofu accepts are enough.
    key_provider "pbkdf2" "key_1" {
      passphrase    = var.state_key
      iterations    = 200000
      hash_function = "sha256"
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

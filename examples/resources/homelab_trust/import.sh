tofu import homelab_trust.this trust

# A token for a server that you join by hand. homelab_cluster_member creates its own tokens.
ephemeral "homelab_join_token" "guest" {
  name = "guest"
}

# Use the token in the same apply. The provider revokes an unused token at the end.
resource "terraform_data" "guest" {
  provisioner "local-exec" {
    command     = "ssh root@guest.example.net incus-join"
    environment = { TOKEN = ephemeral.homelab_join_token.guest.token }
  }
}

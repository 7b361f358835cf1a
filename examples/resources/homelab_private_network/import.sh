# Import a private network by its name.
tofu import homelab_private_network.home home

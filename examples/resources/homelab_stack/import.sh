# Import a stack by its name.
tofu import homelab_stack.media media

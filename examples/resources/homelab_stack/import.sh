# A stack is imported by its name.
tofu import homelab_stack.media media

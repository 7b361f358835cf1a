# Import a device by its name.
tofu import homelab_device.garage garage

# Import an app by its name.
tofu import homelab_device_app.feeds feeds

# Import an app by its name.
tofu import homelab_app.web web

# Import instances that you created by hand. The next apply adopts them as replicas 0 and 1.
tofu import homelab_app.web web=web-1,web-2

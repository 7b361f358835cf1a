import {
  to = homelab_device_app.feeds
  id = "feeds"
}

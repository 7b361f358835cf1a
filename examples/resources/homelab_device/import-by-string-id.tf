import {
  to = homelab_device.garage
  id = "garage"
}

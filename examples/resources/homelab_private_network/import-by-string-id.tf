import {
  to = homelab_private_network.home
  id = "home"
}

import {
  to = homelab_stack.media
  id = "media"
}

import {
  to = homelab_trust.this
  id = "trust"
}

# Apps join it with `stack = homelab_stack.media.name`.
resource "homelab_stack" "media" {
  name = "media"

  volumes = {
    library = { size = "500GiB", owner = "1000:1000", mode = "0775" }
  }
}

resource "homelab_private_network" "home" {
  name = "home"
}

# The other apps of the network reach this one as `mosquitto` or `mqtt`, from any member.
resource "homelab_app" "mosquitto" {
  name     = "mosquitto"
  replicas = 1
  image    = { reference = "eclipse-mosquitto:2.0.21" }
  workload = { command = ["mosquitto", "-c", "/mosquitto-no-auth.conf"] }

  private_networks = [homelab_private_network.home.name]
  private_aliases  = { home = ["mqtt"] }
}

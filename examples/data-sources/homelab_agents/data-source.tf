data "homelab_agents" "fleet" {}

check "everything_is_as_declared" {
  assert {
    condition     = length(data.homelab_agents.fleet.problems) == 0
    error_message = join(". ", data.homelab_agents.fleet.problems)
  }
}

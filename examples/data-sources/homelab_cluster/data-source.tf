data "homelab_cluster" "this" {}

# A second provider block can use these as its `endpoints`.
output "endpoints" {
  value = [for member in data.homelab_cluster.this.members : "https://${member.address}"]
}

# A cluster needs three members to survive the loss of one. With fewer, this check warns.
check "cluster" {
  assert {
    condition     = data.homelab_cluster.this.fault_tolerance > 0
    error_message = "The cluster does not survive the loss of a member."
  }
}

# Imports all members of an existing cluster. The plan also shows what a member still lacks.
data "homelab_cluster" "this" {}

import {
  for_each = toset(["attic", "basement", "garage"])
  to       = homelab_cluster_member.existing[each.key]
  id       = each.key
}

resource "homelab_cluster_member" "existing" {
  for_each = { for member in data.homelab_cluster.this.members : member.name => member }
  name     = each.key
  address  = each.value.address
}

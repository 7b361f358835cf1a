locals {
  # TCP, because the journal starts before the collector. The kernel would keep a UDP socket away from a later forward.
  os_with_syslog = {
    for name, machine in var.machines : name => merge(var.os, {
      syslog = { address = "${split(":", machine.address)[0]}:514", protocol = "tcp", log_format = "rfc5424" }
    }) if var.syslog_to_collector
  }
}

# The other machines wait for the machine with the role bootstrap, and join one after the other.
resource "homelab_cluster_member" "this" {
  for_each = var.machines

  name                = each.key
  address             = each.value.address
  role                = each.value.role
  server_fingerprint  = try(var.members[each.key].server_fingerprint, null)
  groups              = try(var.members[each.key].groups, null)
  config              = try(var.members[each.key].config, null)
  failure_domain      = try(var.members[each.key].failure_domain, null)
  state               = try(var.members[each.key].state, null)
  allow_lockout       = try(var.members[each.key].allow_lockout, null)
  storage             = var.storage
  metrics_certificate = lookup(var.metrics_certificates, each.key, null)
  os                  = try(local.os_with_syslog[each.key], var.os)
  wait                = each.value.role == "bootstrap" ? null : var.wait
  on_destroy          = try(coalesce(var.members[each.key].on_destroy), var.on_destroy)
  timeouts            = var.timeouts
}

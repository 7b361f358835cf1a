locals {
  # Machines and the operator's devices share one address plan, so their addresses can't collide.
  overlay_claims = var.overlay == null ? {} : merge(
    { for name, machine in var.machines : name => machine.overlay_pin },
    { for name, peer in var.overlay.peers : name => peer.address },
  )

  # The order of endpoints: the bootstrap machine answers before the others have joined.
  bootstrap_first = concat(
    [for name, machine in var.machines : name if machine.role == "bootstrap"],
    [for name, machine in var.machines : name if machine.role != "bootstrap"],
  )

  overlay_prefix_length = var.overlay == null ? null : split("/", var.overlay.cidr)[1]
  overlay_machines      = var.overlay == null ? [] : [for name in local.bootstrap_first : homelab_network.overlay[0].assignments[name]]
  overlay_operators = var.overlay == null ? {} : {
    for name, peer in var.overlay.peers : name => {
      public_key = trimspace(peer.public_key)
      address    = homelab_network.overlay[0].assignments[name]
    }
  }

  # A machine without Tailscale has no entry. A sensitive null would show as a change of its seed.
  tailscale = {
    for name in keys(var.machines) : name => merge(var.tailscale, { auth_key = try(var.tailscale_auth_keys[name], var.tailscale.auth_key) })
    if nonsensitive(var.tailscale != null || contains(keys(var.tailscale_auth_keys), name))
  }

  extension = {
    tar           = "tar"
    seed-data-img = "img"
    seed-data-iso = "iso"
  }
}

resource "homelab_network" "lan" {
  name         = var.network.name
  cidr         = var.network.cidr
  gateway      = var.network.gateway
  dns          = var.network.dns
  static_range = var.network.static_range
  claims       = { for name, machine in var.machines : name => machine.pin }
}

resource "homelab_network" "overlay" {
  count = var.overlay == null ? 0 : 1

  kind   = "overlay"
  name   = var.overlay.name
  cidr   = var.overlay.cidr
  claims = local.overlay_claims
}

resource "homelab_instance" "this" {
  for_each = var.machines

  name         = each.key
  mac          = each.value.mac
  role         = each.value.role
  network      = homelab_network.lan
  address      = homelab_network.lan.assignments[each.key]
  security     = each.value.security
  install_disk = each.value.disk
}

resource "homelab_seed" "this" {
  for_each = homelab_instance.this

  machine                 = each.value
  break_glass_certificate = var.break_glass_certificate
  joiner_certificate      = each.value.role == "join" ? var.joiner_certificate : null

  wireguard = var.overlay == null ? null : {
    network   = homelab_network.overlay[0]
    address   = homelab_network.overlay[0].assignments[each.key]
    hub       = var.overlay.hub
    keepalive = var.overlay.keepalive
  }

  applications    = var.applications
  update          = var.update
  time            = var.time
  proxy           = var.proxy
  tailscale       = try(local.tailscale[each.key], null)
  extra_files     = var.machines[each.key].extra_files
  incusos_release = var.incusos_release
  rotate          = var.machines[each.key].rotate
  rotate_metrics  = var.machines[each.key].rotate_metrics
  encrypt_to      = var.output == null ? null : var.encrypt_to

  output = var.output == null ? null : {
    format = var.output.format
    path = join("", [
      "${var.output.folder}/${each.key}.",
      lookup(local.extension, var.output.format, var.output.format),
      try(length(var.encrypt_to), 0) > 0 ? ".age" : "",
    ])
  }
}

check "auto_reboot" {
  assert {
    condition     = length(var.machines) < 2 || try(var.update.auto_reboot, null) != true
    error_message = "With `update.auto_reboot`, all machines reboot at about the same time. A cluster then loses its quorum and all replicas. Remove `auto_reboot`, and reboot one member at a time."
  }
}

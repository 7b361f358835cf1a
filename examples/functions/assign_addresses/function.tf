# A LAN has a gateway, DNS servers, and a static range that its DHCP server doesn't use.
output "lan" {
  value = provider::homelab::assign_addresses(
    "192.168.1.0/24", "192.168.1.1", ["192.168.1.1"], "192.168.1.210-192.168.1.239",
    { attic = null, garage = "192.168.1.210" },
  )
}

# An overlay has no gateway, DNS servers or static range.
output "overlay" {
  value = provider::homelab::assign_addresses("10.100.0.0/24", null, null, null, { attic = null })
}

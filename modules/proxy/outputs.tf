output "address" {
  description = "The address that your DNS records and your router's port forwards point to. Null while the proxy doesn't serve."
  value       = try(split(":", homelab_app.this.endpoints[0])[0], null)
}

output "private_addresses" {
  description = "Private network → the lasting address from which its apps see the proxy connect."
  value       = homelab_app.this.private_addresses
}

output "urls" {
  description = "Host name → the URL that users open."
  value       = { for host in keys(var.sites) : host => "https://${host}" }
}

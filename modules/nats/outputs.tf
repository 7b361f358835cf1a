output "url" {
  description = "The URL of the server in your LAN. Null while the server doesn't serve."
  value       = try("tls://${homelab_app.this.endpoints[0]}", null)
}

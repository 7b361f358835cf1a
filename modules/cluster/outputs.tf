output "members" {
  description = "The members by name."
  value       = homelab_cluster_member.this
}

output "endpoints" {
  description = "The URLs of the members, for `endpoints` of a provider block. They are known after the members have joined."
  value       = [for member in homelab_cluster_member.this : "https://${member.location}" if member.location != null]
}

output "missing" {
  description = "Member → the declared pools, volumes and settings that it doesn't have."
  value       = { for name, member in homelab_cluster_member.this : name => member.missing if length(member.missing) > 0 }
}

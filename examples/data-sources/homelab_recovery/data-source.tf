data "homelab_recovery" "now" {}

output "next_steps" {
  value = { for name, member in data.homelab_recovery.now.failed_members : name => member.next_step }
}

# Run with `tofu test` in the module's folder. These tests only plan, and need no cluster.

variables {
  machines = {
    a = { address = "192.168.1.210", role = "bootstrap" }
    b = { address = "192.168.1.211" }
    c = { address = "192.168.1.212" }
  }
}

provider "homelab" {
  endpoints = ["unix:///nowhere/unix.socket"]
}

run "members_of_machines" {
  command = plan

  variables {
    members    = { b = { groups = ["default", "gpu"], failure_domain = "rack-2" }, c = { on_destroy = { force = true } } }
    on_destroy = { evacuate = true }
  }

  assert {
    condition     = toset([for member in homelab_cluster_member.this : member.role]) == toset(["bootstrap", "join"])
    error_message = "The roles are not those of the machines."
  }
  assert {
    condition     = homelab_cluster_member.this["b"].failure_domain == "rack-2" && homelab_cluster_member.this["a"].failure_domain == null
    error_message = "What is declared of one member is declared of another."
  }
  assert {
    condition     = [for member in homelab_cluster_member.this : member.on_destroy.force == true] == [false, false, true] && homelab_cluster_member.this["b"].on_destroy.evacuate
    error_message = "The `on_destroy` of one member changes that of another."
  }
  assert {
    condition     = homelab_cluster_member.this["a"].os == null
    error_message = "A member has IncusOS settings that the configuration lacks."
  }
}

run "no_bootstrap" {
  command = plan

  variables {
    machines = { a = { address = "192.168.1.210" } }
  }

  expect_failures = [var.machines]
}

run "a_member_that_is_no_machine" {
  command = plan

  variables {
    members = { d = { state = "evacuated" } }
  }

  expect_failures = [var.members]
}

run "syslog_goes_to_the_own_address" {
  command = plan

  variables {
    machines            = { a = { address = "192.168.1.210", role = "bootstrap" }, b = { address = "192.168.1.211:8444" } }
    syslog_to_collector = true
  }

  assert {
    condition     = [for member in homelab_cluster_member.this : member.os.syslog.address] == ["192.168.1.210:514", "192.168.1.211:514"]
    error_message = "A member doesn't send its journal to its own address."
  }
  assert {
    condition     = homelab_cluster_member.this["a"].os.syslog.protocol == "tcp" && homelab_cluster_member.this["a"].os.syslog.log_format == "rfc5424"
    error_message = "The journal isn't sent over TCP in the format RFC 5424."
  }
}

run "syslog_is_merged_with_os" {
  command = plan

  variables {
    os                  = { time = { timezone = "Europe/Vienna" } }
    syslog_to_collector = true
  }

  assert {
    condition     = homelab_cluster_member.this["b"].os.time.timezone == "Europe/Vienna" && homelab_cluster_member.this["b"].os.syslog.address == "192.168.1.211:514"
    error_message = "The member lacks `os` or its syslog."
  }
}

run "two_receivers_of_syslog" {
  command = plan

  variables {
    os                  = { syslog = { address = "192.168.1.10:514" } }
    syslog_to_collector = true
  }

  expect_failures = [var.syslog_to_collector]
}

run "syslog_to_a_host_name" {
  command = plan

  variables {
    machines            = { a = { address = "a.example.net", role = "bootstrap" } }
    syslog_to_collector = true
  }

  expect_failures = [var.syslog_to_collector]
}

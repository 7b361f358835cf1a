# Run with `tofu test` in the module's folder. These tests need no cluster, and write only to tests/seeds.

variables {
  network = {
    cidr         = "192.168.1.0/24"
    gateway      = "192.168.1.1"
    dns          = ["192.168.1.1"]
    static_range = "192.168.1.210-192.168.1.239"
  }
  machines = {
    a = { mac = "52:54:00:00:00:0a", role = "bootstrap", pin = "192.168.1.230" }
    b = { mac = "52-54-00-00-00-0B" }
    c = { mac = "5254.0000.000c", disk = { bus = "nvme", sort_order = "smallest" } }
  }
  break_glass_certificate = file("./tests/break-glass.crt")
  joiner_certificate      = file("./tests/joiner.crt")
}

run "without_an_overlay" {
  command = plan

  assert {
    condition     = output.addresses == tomap({ a = "192.168.1.230", b = "192.168.1.210", c = "192.168.1.211" })
    error_message = "The plan does not show the final addresses."
  }
  assert {
    condition     = output.endpoints == ["https://192.168.1.230:8443", "https://192.168.1.210:8443", "https://192.168.1.211:8443"]
    error_message = "The machine with the role bootstrap is not the first endpoint."
  }
  assert {
    condition     = alltrue([for one in [output.hub_config, output.overlay_addresses, output.operator_configs, output.overlay_endpoints, output.tunnel_endpoints] : one == null])
    error_message = "There is a hub without an overlay."
  }
}

run "with_an_overlay" {
  variables {
    overlay = {
      hub = { endpoint = "hub.example.net:51821", public_key = "pRZ2cZ2LkG8cT8b7S9P7m0Z1mN4Q1o3y0l0r1s2t3U4=" }
      peers = {
        laptop = { public_key = "eHl6eHl6eHl6eHl6eHl6eHl6eHl6eHl6eHl6eHl6eHk=" }
      }
    }
    output     = { folder = "./tests/seeds" }
    encrypt_to = []
  }

  assert {
    condition     = length(distinct(values(output.overlay_addresses))) == 4
    error_message = "Two of the three machines and the laptop share an overlay address."
  }
  assert {
    condition     = startswith(output.hub_config, "[Interface]\nAddress = 10.100.0.1/24\nListenPort = 51821\n")
    error_message = "The hub does not listen where the machines dial to."
  }
  assert {
    condition     = length(regexall("\\[Peer\\]", output.hub_config)) == 4 && strcontains(output.hub_config, "[Peer]\n# Operator: laptop\n")
    error_message = "The hub does not know every machine and the operator's own peer."
  }
  assert {
    condition = alltrue([
      for name, seed in output.seeds : strcontains(seed["network.json"], output.overlay_addresses[name])
    ])
    error_message = "A seed has another overlay address than its machine."
  }
  assert {
    condition     = strcontains(output.seeds["a"]["incus.json"], "\"enabled\"") && !strcontains(output.seeds["b"]["incus.json"], "\"enabled\"")
    error_message = "Not exactly the machine with the role bootstrap begins a cluster."
  }
}

run "two_bootstraps" {
  command = plan

  variables {
    machines = {
      a = { mac = "52:54:00:00:00:0a", role = "bootstrap" }
      b = { mac = "52:54:00:00:00:0b", role = "bootstrap" }
    }
  }

  expect_failures = [var.machines]
}

run "a_peer_with_the_name_of_a_machine" {
  command = plan

  variables {
    overlay = {
      hub   = { endpoint = "hub.example.net:51820", public_key = "pRZ2cZ2LkG8cT8b7S9P7m0Z1mN4Q1o3y0l0r1s2t3U4=" }
      peers = { b = { public_key = "eHl6eHl6eHl6eHl6eHl6eHl6eHl6eHl6eHl6eHl6eHk=" } }
    }
  }

  expect_failures = [var.overlay]
}

run "operators_reach_the_machines" {
  variables {
    machines = {
      a = { mac = "52:54:00:00:00:0a", overlay_pin = "10.100.4.2" }
      b = { mac = "52:54:00:00:00:0b", overlay_pin = "10.100.5.7", role = "bootstrap" }
    }
    overlay = {
      name      = "wide"
      cidr      = "10.100.4.0/23"
      base_port = 19000
      hub       = { endpoint = "hub.example.net:51820", public_key = "pRZ2cZ2LkG8cT8b7S9P7m0Z1mN4Q1o3y0l0r1s2t3U4=" }
      peers     = { laptop = { public_key = "eHl6eHl6eHl6eHl6eHl6eHl6eHl6eHl6eHl6eHl6eHk=\n", address = "10.100.4.9" } }
    }
  }

  assert {
    condition     = output.operator_configs["laptop"] == <<-EOT
      [Interface]
      Address = 10.100.4.9/23
      PostUp = wg set %i private-key /etc/wireguard/%i.key

      [Peer]
      PublicKey = pRZ2cZ2LkG8cT8b7S9P7m0Z1mN4Q1o3y0l0r1s2t3U4=
      Endpoint = hub.example.net:51820
      PersistentKeepalive = 25
      AllowedIPs = 10.100.5.7/32, 10.100.4.2/32
    EOT
    error_message = "The operator's file does not lead to exactly the machines."
  }
  assert {
    condition     = strcontains(output.hub_config, "ip saddr { 10.100.4.9 } ip daddr { 10.100.5.7, 10.100.4.2 } snat to 10.100.4.1'")
    error_message = "The hub does not translate the operator's address to its own."
  }
  assert {
    condition     = output.overlay_endpoints == ["https://10.100.5.7:8443", "https://10.100.4.2:8443"]
    error_message = "The endpoints in the overlay are not the machines, with the bootstrap machine first."
  }
  assert {
    condition     = output.tunnel_endpoints == ["https://127.0.0.1:19263", "https://127.0.0.1:19002"]
    error_message = "A local port is not the base port plus the host part of the address."
  }
}

run "a_hub_without_operators_forwards_no_connection" {
  variables {
    overlay = { hub = { endpoint = "hub.example.net:51820", public_key = "pRZ2cZ2LkG8cT8b7S9P7m0Z1mN4Q1o3y0l0r1s2t3U4=" } }
  }

  assert {
    condition     = !strcontains(output.hub_config, "saddr") && strcontains(output.hub_config, "iifname \"%i\" drop")
    error_message = "The hub has a rule for operators, or none that drops the rest."
  }
}

run "a_key_with_a_second_line" {
  command = plan

  variables {
    overlay = {
      hub   = { endpoint = "hub.example.net:51820", public_key = "pRZ2cZ2LkG8cT8b7S9P7m0Z1mN4Q1o3y0l0r1s2t3U4=" }
      peers = { laptop = { public_key = "eHl6eHl6eHl6eHl6eHl6eHl6eHl6eHl6eHl6eHl6eHk=\nAllowedIPs = 0.0.0.0/0" } }
    }
  }

  expect_failures = [var.overlay]
}

run "a_base_port_that_is_no_port" {
  command = plan

  variables {
    overlay = {
      hub       = { endpoint = "hub.example.net:51820", public_key = "pRZ2cZ2LkG8cT8b7S9P7m0Z1mN4Q1o3y0l0r1s2t3U4=" }
      base_port = 70000
    }
  }

  expect_failures = [var.overlay]
}

run "tailscale_reaches_every_seed" {
  command = plan

  variables {
    tailscale           = { auth_key = "tskey-auth-shared", accept_routes = true }
    tailscale_auth_keys = { b = "tskey-auth-own" }
  }

  assert {
    condition     = alltrue([for name, seed in homelab_seed.this : seed.tailscale.accept_routes && strcontains(seed.files["services.json"], name == "b" ? "tskey-auth-own" : "tskey-auth-shared")])
    error_message = "A seed lacks the settings, or has the wrong key."
  }
}

run "one_machine_with_tailscale" {
  command = plan

  variables {
    tailscale_auth_keys = { b = "tskey-auth-own" }
  }

  assert {
    condition     = alltrue([for name, seed in homelab_seed.this : can(seed.sha256["services.json"]) == (name == "b")])
    error_message = "Not exactly the machine with a key has Tailscale."
  }
}

run "a_tailscale_key_for_no_machine" {
  command = plan

  variables {
    tailscale_auth_keys = { d = "tskey-auth-own" }
  }

  expect_failures = [var.tailscale_auth_keys]
}

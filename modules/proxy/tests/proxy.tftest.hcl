# Run with `tofu test` in the module's folder. These tests only plan, and need no cluster.

variables {
  sites = { "feeds.example.org" = ["192.168.1.211:8080", "192.168.1.210:8080"] }
}

provider "homelab" {
  endpoints = ["unix:///nowhere/unix.socket"]
}

run "a_public_name_uses_the_default_authorities" {
  command = plan

  assert {
    condition     = strcontains(local.caddyfile, "feeds.example.org {\n\treverse_proxy 192.168.1.210:8080 192.168.1.211:8080 {")
    error_message = "The site has settings for TLS, or doesn't list its endpoints in order."
  }
  assert {
    condition     = keys(homelab_app.this.files) == tolist(["/etc/caddy/Caddyfile"])
    error_message = "The proxy has another file than its Caddyfile."
  }
}

run "a_private_name_without_endpoints" {
  command = plan

  variables {
    sites = { "wiki.home.arpa" = [] }
  }

  assert {
    condition     = strcontains(local.caddyfile, "wiki.home.arpa {\n\ttls internal\n\trespond 503\n}")
    error_message = "Caddy doesn't sign the certificate itself, or doesn't answer with status 503."
  }
}

run "an_own_authority_also_signs_private_names" {
  command = plan

  variables {
    sites  = { "wiki.home.arpa" = ["192.168.1.210:80"] }
    email  = "admin@example.org"
    acme   = { directory = "https://ca.home.arpa/directory" }
    member = "attic"
  }

  assert {
    condition     = strcontains(local.caddyfile, "tls {\n\t\tca https://ca.home.arpa/directory\n\t}") && !strcontains(local.caddyfile, "internal")
    error_message = "The site doesn't use the ACME server."
  }
  assert {
    condition     = strcontains(local.caddyfile, "\temail admin@example.org\n") && homelab_app.this.placement.member == "attic"
    error_message = "The e-mail address or the member is missing."
  }
}

run "a_proxy_with_an_address_moves_and_fails_over" {
  command = plan

  variables {
    address = "192.168.1.220"
    standby = { every = "5m", failover = "auto", max_loss = "24h" }
  }

  assert {
    condition     = homelab_app.this.placement.allow_stop && homelab_app.this.standby.failover == "auto"
    error_message = "The proxy may not move, or has no automatic failover."
  }
}

run "a_proxy_without_an_address_stays_on_its_member" {
  command = plan

  assert {
    condition     = homelab_app.this.placement == null
    error_message = "The proxy has a placement."
  }
}

run "no_site" {
  command = plan

  variables {
    sites = {}
  }

  expect_failures = [var.sites]
}

run "a_host_name_with_a_directive" {
  command = plan

  variables {
    sites = { "a.example.org {\n\tfile_server\n}\nb.example.org" = ["192.168.1.210:80"] }
  }

  expect_failures = [var.sites]
}

run "a_host_name_with_a_line_break_at_its_end" {
  command = plan

  variables {
    sites = { "a.example.org\n" = ["192.168.1.210:80"] }
  }

  expect_failures = [var.sites]
}

run "a_wildcard" {
  command = plan

  variables {
    sites = { "*.example.org" = ["192.168.1.210:80"] }
  }

  expect_failures = [var.sites]
}

run "an_app_without_a_service" {
  command = plan

  variables {
    sites = { "a.example.org" = null }
  }

  expect_failures = [var.sites]
}

run "an_endpoint_with_a_placeholder" {
  command = plan

  variables {
    sites = { "a.example.org" = ["{$HOME}:80"] }
  }

  expect_failures = [var.sites]
}

run "a_udp_endpoint" {
  command = plan

  variables {
    sites = { "a.example.org" = ["192.168.1.210:53/udp"] }
  }

  expect_failures = [var.sites]
}

run "a_port_above_65535" {
  command = plan

  variables {
    sites = { "a.example.org" = ["192.168.1.210:65536"] }
  }

  expect_failures = [var.sites]
}

run "two_ports_of_one_app" {
  command = plan

  variables {
    sites = { "a.example.org" = ["192.168.1.210:80", "192.168.1.210:2222"] }
  }

  expect_failures = [var.sites]
}

run "an_email_with_a_directive" {
  command = plan

  variables {
    email = "admin@example.org\n\tdebug"
  }

  expect_failures = [var.email]
}

run "a_directory_with_a_directive" {
  command = plan

  variables {
    acme = { directory = "https://ca.home.arpa/ }" }
  }

  expect_failures = [var.acme]
}

run "a_path_instead_of_a_certificate" {
  command = plan

  variables {
    acme = { directory = "https://ca.home.arpa/", root_certificate = "root.crt" }
  }

  expect_failures = [var.acme]
}

# Run with `tofu test` in the module's folder. These tests only plan, and need no cluster.

variables {
  sites = { "feeds.home.arpa" = ["192.168.1.211:8080", "192.168.1.210:8080"] }
}

provider "homelab" {
  endpoints = ["unix:///nowhere/unix.socket"]
}

run "a_public_name_uses_the_default_authorities" {
  command = plan

  variables {
    sites  = { "feeds.example.org" = ["192.168.1.211:8080", "192.168.1.210:8080"] }
    access = { "feeds.example.org" = { allow = ["everyone"] } }
  }

  assert {
    condition     = strcontains(local.caddyfile, "feeds.example.org {\n\troute {\n\t\treverse_proxy 192.168.1.210:8080 192.168.1.211:8080 {")
    error_message = "The site has settings for TLS or for access, or doesn't list its endpoints in order."
  }
  assert {
    condition     = alltrue([for file in homelab_app.this.files : file.reload != null]) && length(homelab_stack.this) == 0
    error_message = "A file of the proxy restarts it, or it has a stack."
  }
}

run "a_public_name_answers_only_the_lan_by_default" {
  command = plan

  variables {
    sites = { "a.example.org" = [] }
  }

  assert {
    condition     = terraform_data.sites.input["a.example.org"] == "open to lan" && strcontains(local.caddyfile, "respond @denied 403")
    error_message = "The site is open to everyone."
  }
}

run "a_private_name_without_endpoints" {
  command = plan

  variables {
    sites = { "wiki.home.arpa" = [] }
  }

  assert {
    condition     = can(regex("wiki.home.arpa {\n\ttls internal\n\troute {\n\t\t@denied not remote_ip .*100.64.0.0/10.*\n\t\trespond @denied 403\n(?s:.*)\t\trespond 503\n", local.caddyfile))
    error_message = "Caddy doesn't sign the certificate itself, admits everyone, or doesn't answer with status 503."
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

run "a_site_of_the_dns_challenge_is_private_and_its_stack_has_the_standby" {
  command = plan

  variables {
    sites   = { "a.example.org" = [], "b.c.example.org" = [] }
    email   = "admin@example.org"
    dns     = { provider = "cloudflare", domains = ["*.example.org"] }
    standby = { every = "5m" }
  }

  assert {
    condition     = endswith(local.certificates["a.example.org"], "/_.example.org") && local.access["a.example.org"].ranges != null
    error_message = "The site lacks the wildcard certificate, or is public."
  }
  assert {
    condition     = local.certificates["b.c.example.org"] == null
    error_message = "A wildcard stands for more than one label."
  }
  assert {
    condition     = homelab_stack.this[0].standby.every == "5m" && homelab_app.this.standby == null
    error_message = "The stack doesn't have the standby."
  }
}

run "a_domain_without_its_wildcard" {
  command = plan

  variables {
    sites  = { "feeds.example.org" = [] }
    access = { "feeds.example.org" = { allow = ["lan"] } }
    email  = "admin@example.org"
    dns    = { provider = "cloudflare", domains = ["example.org"] }
  }

  expect_failures = [check.each_domain_has_a_site]
}

run "dns_secrets_without_dns" {
  command = plan

  variables {
    dns_secrets = { CF_DNS_API_TOKEN = "secret" }
  }

  expect_failures = [var.dns_secrets]
}

run "access_for_a_misspelled_host" {
  command = plan

  variables {
    access = { "feed.example.org" = { allow = ["lan"] } }
  }

  expect_failures = [homelab_app.this]
}

run "a_misspelled_key_of_access" {
  command = plan

  variables {
    access = { "feeds.home.arpa" = { alow = ["lan"] } }
  }

  expect_failures = [var.access]
}

run "an_unknown_network" {
  command = plan

  variables {
    access = { "feeds.home.arpa" = { allow = ["office"] } }
  }

  expect_failures = [homelab_app.this]
}

run "a_password_instead_of_a_hash" {
  command = plan

  variables {
    access = { "feeds.home.arpa" = { users = { anna = "secret" } } }
  }

  expect_failures = [var.access]
}

run "a_forward_auth_with_a_directive" {
  command = plan

  variables {
    access = { "feeds.home.arpa" = { forward_auth = { endpoint = "192.168.1.5:80", uri = "/ }" } } }
  }

  expect_failures = [var.access]
}

run "a_network_with_a_directive" {
  command = plan

  variables {
    networks = { office = ["10.0.0.0/8\n\trespond 200"] }
  }

  expect_failures = [var.networks]
}

run "two_schemes_in_one_site" {
  command = plan

  variables {
    sites = { "a.example.org" = ["192.168.1.5:443", "https://192.168.1.6:443"] }
  }

  expect_failures = [var.sites]
}

run "the_dns_challenge_without_an_email" {
  command = plan

  variables {
    sites = { "feeds.example.org" = [] }
    dns   = { provider = "cloudflare", domains = ["*.example.org"] }
  }

  expect_failures = [homelab_stack.this]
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

run "websockets_outlive_a_reload" {
  command = plan

  variables {
    image = "registry.example.org:5000/caddy:2.10-alpine"
  }

  assert {
    condition     = strcontains(local.caddyfile, "stream_close_delay 24h")
    error_message = "A reload closes WebSockets."
  }
}

run "an_old_caddy_gets_no_newer_option" {
  command = plan

  variables {
    image = "caddy:2.6.4-alpine"
  }

  assert {
    condition     = !can(regex("stream_close_delay|client_ip|trusted_proxies", local.caddyfile))
    error_message = "Caddy 2.6 refuses the Caddyfile."
  }
}

run "a_digest_without_a_version_gets_no_newer_option" {
  command = plan

  variables {
    image = "caddy:2@sha256:0000000000000000000000000000000000000000000000000000000000000000"
  }

  assert {
    condition     = !can(regex("stream_close_delay|client_ip|trusted_proxies", local.caddyfile))
    error_message = "Caddy 2.6 refuses the Caddyfile."
  }
}

run "trusted_proxies_by_name_and_by_range" {
  command = plan

  variables {
    networks        = { lan = ["192.168.1.0/24"] }
    trusted_proxies = ["lan", "203.0.113.5/32"]
  }

  assert {
    condition     = strcontains(local.caddyfile, "trusted_proxies static 192.168.1.0/24 203.0.113.5/32\n")
    error_message = "Caddy trusts other addresses."
  }
}

run "trusted_proxies_with_an_old_caddy" {
  command = plan

  variables {
    image           = "caddy:2.7"
    trusted_proxies = ["lan"]
  }

  expect_failures = [homelab_app.this]
}

run "a_trusted_proxy_with_a_directive" {
  command = plan

  variables {
    trusted_proxies = ["10.0.0.0/8\n\tdebug"]
  }

  expect_failures = [var.trusted_proxies]
}

run "everyone_as_a_trusted_proxy" {
  command = plan

  variables {
    trusted_proxies = ["0.0.0.0/0"]
  }

  expect_failures = [var.trusted_proxies]
}

run "lego_waits_in_place_of_its_check" {
  command = plan

  variables {
    sites = { "feeds.example.org" = [] }
    email = "admin@example.org"
    dns   = { provider = "cloudflare", domains = ["*.example.org", "feeds.example.org"], skip_propagation_check = true }
  }

  assert {
    condition     = local.lego.environment.PROPAGATION_WAIT == "120s" && homelab_job.renew[0].timeout == "34m"
    error_message = "lego doesn't wait, or its job has no time for that."
  }
}

run "a_site_on_a_private_network" {
  command = plan

  variables {
    private_networks = ["web"]
    sites            = { "feeds.home.arpa" = ["feeds:8080"] }
  }

  assert {
    condition     = strcontains(local.caddyfile, "reverse_proxy feeds:8080 {") && one(homelab_app.this.private_networks) == "web"
    error_message = "The site doesn't lead to the name, or the proxy is not on the network."
  }
}

run "the_plan_shows_who_may_open_each_site_and_no_hash" {
  command = plan

  variables {
    sites = { "a.home.arpa" = [], "b.example.org" = [] }
    access = {
      "b.example.org" = { users = { anna = "$2a$14$00000000000000000000000000000000000000000000000000000" }, forward_auth = null }
    }
  }

  assert {
    condition     = terraform_data.sites.input == { "a.home.arpa" = "open to lan", "b.example.org" = "open to lan, with the password of anna" }
    error_message = "The plan shows other sites or other visitors."
  }
  assert {
    condition     = issensitive(local.caddyfile) && !issensitive(terraform_data.sites.input["b.example.org"])
    error_message = "The plan shows the hash, or hides the site."
  }
}

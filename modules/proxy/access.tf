# Decides who may open each site. The values go into the Caddyfile, so the validations allow no character that is special there.

variable "access" {
  description = "Host name → who may open the site: `allow`, `users` and `forward_auth`. A request must pass all that are set."
  # With an object type, OpenTofu would drop a misspelled key, and the site would stay open.
  type     = any
  default  = {}
  nullable = false

  # A message can't read the result of its condition, so it repeats it. It has only host names, also of a sensitive `access`.
  validation {
    condition = try(alltrue([for site in var.access : length(setsubtract(keys(site), ["allow", "users", "forward_auth"])) == 0]), false)
    error_message = try(nonsensitive(sensitive(join("\n", [
      for host, site in var.access : "The `access` of ${host} has an unknown key. Expected `allow`, `users` or `forward_auth`, as in { allow = [\"lan\"] }."
      if !try(length(setsubtract(keys(site), ["allow", "users", "forward_auth"])) == 0, false)
    ]))), local.access_advice)
  }

  validation {
    condition = try(alltrue([for site in var.access : try(site.allow, null) == null ? true : length(tolist(site.allow)) > 0]), false)
    error_message = try(nonsensitive(sensitive(join("\n", [
      for host, site in var.access : "The `allow` of ${host} is empty, or not a list of names. Write it like [\"lan\"] or [\"everyone\"]."
      if !try(try(site.allow, null) == null ? true : length(tolist(site.allow)) > 0, false)
    ]))), local.access_advice)
  }

  validation {
    condition = try(alltrue([for site in var.access : try(site.users, null) == null ? true : length(site.users) > 0 && alltrue([
      for user, hash in site.users : can(regex(local.user_pattern, user)) && can(regex(local.hash_pattern, hash))
    ])]), false)
    error_message = try(nonsensitive(sensitive(join("\n", [
      for host, site in var.access : "The `users` of ${host} must map at least one user name to a bcrypt hash, and not to a password. `homelabctl exec proxy -- caddy hash-password` makes a hash."
      if !try(try(site.users, null) == null ? true : length(site.users) > 0 && alltrue([
        for user, hash in site.users : can(regex(local.user_pattern, user)) && can(regex(local.hash_pattern, hash))
      ]), false)
    ]))), local.access_advice)
  }

  validation {
    condition = try(alltrue([for site in var.access : try(site.forward_auth, null) == null ? true : alltrue([
      for key, value in merge({ endpoint = "", uri = "" }, site.forward_auth) :
      key == "copy_headers" ? alltrue([for one in value : can(regex(local.auth_patterns[key], one))]) : can(regex(local.auth_patterns[key], value))
    ])]), false)
    error_message = try(nonsensitive(sensitive(join("\n", [
      for host, site in var.access : "The `forward_auth` of ${host} is not valid. Write it like { endpoint = \"authelia:9091\", uri = \"/api/authz/forward-auth\", copy_headers = [\"Remote-User\"] }."
      if !try(try(site.forward_auth, null) == null ? true : alltrue([
        for key, value in merge({ endpoint = "", uri = "" }, site.forward_auth) :
        key == "copy_headers" ? alltrue([for one in value : can(regex(local.auth_patterns[key], one))]) : can(regex(local.auth_patterns[key], value))
      ]), false)
    ]))), local.access_advice)
  }
}

locals {
  access_advice = "`access` must map host names to their settings, as in { \"nas.example.org\" = { allow = [\"lan\"] } }."
  user_pattern  = "^[A-Za-z0-9][A-Za-z0-9._@-]{0,63}$"
  hash_pattern  = "^\\$2[aby]\\$[0-9]{2}\\$[./A-Za-z0-9]{53}$"
  auth_patterns = {
    endpoint     = "^[a-z0-9][a-z0-9._-]{0,252}:[1-9][0-9]{0,4}$"
    uri          = "^/[A-Za-z0-9._~/?=&:%-]*$"
    path         = "^/[A-Za-z0-9._~-][A-Za-z0-9._~/-]*\\*?$"
    copy_headers = "^[A-Za-z][A-Za-z0-9-]*$"
  }
}

variable "networks" {
  description = "Name → address ranges, for `allow` in `access`."
  type        = map(list(string))
  default     = {}
  nullable    = false

  validation {
    condition = try(alltrue([
      for ranges in var.networks : length(ranges) > 0 && alltrue([
        for range in ranges : can(cidrhost(range, 0)) && can(regex("^[0-9a-fA-F.:]+/[0-9]+$", range))
      ])
    ]), false)
    error_message = "A network is empty, or has no range in CIDR form. Write it like { office = [\"203.0.113.0/24\"] }."
  }

  validation {
    condition     = !contains(keys(var.networks), "everyone")
    error_message = "`everyone` is a reserved name. Choose another one for the network."
  }
}

variable "trusted_proxies" {
  description = "The tunnels and proxies in front of this one, which name their visitor in `X-Forwarded-For`: `lan`, keys of `networks`, or address ranges."
  type        = list(string)
  default     = []
  nullable    = false

  validation {
    condition = try(alltrue([
      for one in var.trusted_proxies :
      contains(concat(["lan"], keys(var.networks)), one) || can(cidrhost(one, 0)) && can(regex("^[0-9a-fA-F.:]+/[0-9]+$", one))
    ]), false)
    error_message = "An entry of `trusted_proxies` is not \"lan\", a key of `networks`, or a range in CIDR form. Write one address like \"192.168.1.5/32\"."
  }

  validation {
    condition     = !anytrue([for range in flatten([for one in var.trusted_proxies : try(var.networks[one], [one])]) : can(regex("/0+$", range))])
    error_message = "`trusted_proxies` covers all addresses, so the proxy can't tell a visitor from a tunnel. List only your tunnels, or write [\"lan\"]."
  }
}

locals {
  # 100.64.0.0/10 has the addresses of Tailscale.
  networks = merge({ lan = ["10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "::1/128", "fc00::/7"] }, var.networks)

  trusted_proxies = distinct(flatten([for one in var.trusted_proxies : lookup(local.networks, one, [one])]))

  allow = { for host in keys(var.sites) : host => try(var.access[host].allow, null) == null ? tolist(["lan"]) : tolist(var.access[host].allow) }

  unknown_hosts = setsubtract(concat(keys(var.access), keys(var.upstream_tls)), keys(var.sites))
  unknown_networks = flatten([
    for host, allow in local.allow :
    [for name in setsubtract(allow, concat(keys(local.networks), ["everyone"])) : "${jsonencode(name)} for ${host}"]
  ])

  access = {
    for host, allow in local.allow : host => {
      allow  = allow
      ranges = contains(allow, "everyone") ? null : distinct(flatten([for name in allow : lookup(local.networks, name, [])]))
      # The plan then hides the Caddyfile.
      users = try({ for user, hash in var.access[host].users : user => sensitive(hash) }, null)
      forward_auth = [
        for auth in [try(var.access[host].forward_auth, null)] : merge({ copy_headers = [], path = null }, auth) if auth != null
      ]
    }
  }
}

locals {
  # `try` and `lookup` would return an unknown value while the endpoint of a `forward_auth` is unknown.
  logins = merge({ for host in keys(var.sites) : host => [] }, {
    for host, site in var.access : host => concat(
      [for key, users in site : "with the password of ${join(" or ", keys(users))}" if key == "users" ? users != null : false],
      [for key, auth in site : "after forward_auth" if key == "forward_auth" ? auth != null : false],
    )
  })
}

# This only shows the sites in the plan. The Caddyfile can't, because one unknown endpoint makes all of it unknown.
resource "terraform_data" "sites" {
  input = { for host, allow in local.allow : host => join(", ", concat(["open to ${join(" and ", allow)}"], local.logins[host])) }

  # After a failed apply, the next plan shows the change again.
  depends_on = [homelab_app.this]
}

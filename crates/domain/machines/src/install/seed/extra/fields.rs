//! The schemas of the files in `extra_files`, copied from the types of IncusOS. Fields are rendered in this order. The
//! tables omit `version`, which every file has, and fields that IncusOS accepts only through its API.

use crate::install::seed::release::Release;

/// The schema of one seed file.
pub(super) struct File {
    name: &'static str,
    pub(super) since: Release,
    pub(super) fields: &'static [Field],
}

pub(super) struct Field {
    pub(super) name: &'static str,
    pub(super) kind: Kind,
    pub(super) since: Release,
    pub(super) required: bool,
}

/// The type of a field.
pub(super) enum Kind {
    Text,
    /// A string that may contain a private key.
    Key,
    /// One or more certificates in PEM form.
    Certificate,
    OneOf(&'static [&'static str]),
    /// A field that the user may not set. The provider generates it from the `homelab_seed` attribute named here.
    Attribute(&'static str),
    Bool,
    Integer,
    Port,
    List(&'static Kind),
    Object(&'static [Field]),
}

impl Kind {
    /// Returns the name of the type for a message.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Kind::Text | Kind::Key | Kind::Certificate | Kind::OneOf(_) => "a string",
            Kind::Attribute(_) => "nothing",
            Kind::Bool => "true or false",
            Kind::Integer | Kind::Port => "a whole number",
            Kind::List(_) => "a list",
            Kind::Object(_) => "an object",
        }
    }
}

const fn field(name: &'static str, kind: Kind) -> Field {
    Field {
        name,
        kind,
        since: Release::Oldest,
        required: false,
    }
}

const fn required_field(name: &'static str, kind: Kind) -> Field {
    Field {
        required: true,
        ..field(name, kind)
    }
}

const fn newest_field(name: &'static str, kind: Kind) -> Field {
    Field {
        since: Release::Newest,
        ..field(name, kind)
    }
}

pub(super) fn file(name: &str) -> Option<&'static File> {
    FILES.iter().find(|file| file.name == name)
}

/// Returns the file names that `extra_files` accepts.
pub(super) fn names() -> Vec<&'static str> {
    FILES.iter().map(|file| file.name).collect()
}

const FILES: &[File] = &[
    seed_file("kernel", KERNEL),
    seed_file("migration-manager", MIGRATION_MANAGER),
    seed_file("network", NETWORK),
    seed_file("operations-center", OPERATIONS_CENTER),
    seed_file("provider", PROVIDER),
    seed_file("security", SECURITY),
    seed_file("services", SERVICES),
    File {
        name: "storage",
        since: Release::Newest,
        fields: STORAGE,
    },
];

const fn seed_file(name: &'static str, fields: &'static [Field]) -> File {
    File {
        name,
        since: Release::Oldest,
        fields,
    }
}

const TEXTS: Kind = Kind::List(&Kind::Text);

const KERNEL: &[Field] = &[field("console", Kind::List(&Kind::Object(CONSOLE)))];

const CONSOLE: &[Field] = &[
    required_field("device", Kind::Text),
    field("baud_rate", Kind::Integer),
];

/// The settings that are merged into the generated `network.json`.
const NETWORK: &[Field] = &[
    field(
        "dns",
        Kind::Object(&[
            field("domain", Kind::Text),
            field("hostname", Kind::Attribute("machine.name")),
            field("nameservers", Kind::Attribute("machine.network.dns")),
            field("search_domains", TEXTS),
            field("dns_over_tls", Kind::Bool),
        ]),
    ),
    field("time", Kind::Attribute("time")),
    field("proxy", Kind::Attribute("proxy")),
    field("interfaces", Kind::List(&Kind::Object(INTERFACE))),
    field("bonds", Kind::List(&Kind::Object(BOND))),
    field("vlans", Kind::List(&Kind::Object(VLAN))),
    field("wireguard", Kind::Attribute("wireguard")),
];

const INTERFACE: &[Field] = &[
    required_field("name", Kind::Text),
    field("hwaddr", Kind::Text),
    field("strict_hwaddr", Kind::Bool),
    field("addresses", TEXTS),
    field("routes", ROUTES),
    field("roles", ROLES),
    field("required_for_online", ONLINE),
    field("mtu", Kind::Integer),
    field("vlan_tags", Kind::List(&Kind::Integer)),
    field("lldp", Kind::Bool),
    field("ethernet", Kind::Object(ETHERNET)),
    field("firewall_rules", FIREWALL),
];

const BOND: &[Field] = &[
    required_field("name", Kind::Text),
    required_field(
        "mode",
        Kind::OneOf(&[
            "balance-rr",
            "active-backup",
            "balance-xor",
            "broadcast",
            "802.3ad",
            "balance-tlb",
            "balance-alb",
        ]),
    ),
    required_field("members", TEXTS),
    field("hwaddr", Kind::Text),
    field("addresses", TEXTS),
    field("routes", ROUTES),
    field("roles", ROLES),
    field("required_for_online", ONLINE),
    field("mtu", Kind::Integer),
    field("vlan_tags", Kind::List(&Kind::Integer)),
    field("lldp", Kind::Bool),
    field("ethernet", Kind::Object(ETHERNET)),
    field("firewall_rules", FIREWALL),
];

const VLAN: &[Field] = &[
    required_field("name", Kind::Text),
    required_field("parent", Kind::Text),
    required_field("id", Kind::Integer),
    field("addresses", TEXTS),
    field("routes", ROUTES),
    field("roles", ROLES),
    field("required_for_online", ONLINE),
    field("mtu", Kind::Integer),
    field("firewall_rules", FIREWALL),
];

const ROUTES: Kind = Kind::List(&Kind::Object(&[
    required_field("to", Kind::Text),
    required_field("via", Kind::Text),
]));
const ROLES: Kind = Kind::List(&Kind::OneOf(&[
    "management",
    "cluster",
    "instances",
    "storage",
]));
const ONLINE: Kind = Kind::OneOf(&["ipv4", "ipv6", "both", "any", "no"]);

const ETHERNET: &[Field] = &[
    field("disable_energy_efficient", Kind::Bool),
    field("disable_gro", Kind::Bool),
    field("disable_gso", Kind::Bool),
    field("disable_ipv4_tso", Kind::Bool),
    field("disable_ipv6_tso", Kind::Bool),
    field("wakeonlan", Kind::Bool),
    field("wakeonlan_modes", TEXTS),
    field("wakeonlan_password", Kind::Text),
];

const FIREWALL: Kind = Kind::List(&Kind::Object(&[
    required_field("action", Kind::OneOf(&["accept", "drop", "reject"])),
    field("source", Kind::Text),
    field("protocol", Kind::OneOf(&["tcp", "udp"])),
    field("port", Kind::Port),
]));

const PROVIDER: &[Field] = &[
    required_field(
        "name",
        Kind::OneOf(&["images", "operations-center", "debug"]),
    ),
    field("config", Kind::Object(PROVIDER_CONFIG)),
];

/// The keys that IncusOS reads from `config` in the seed file `provider`. All their values must be strings.
const PROVIDER_CONFIG: &[Field] = &[
    field("server_url", Kind::Text),
    field("server_token", Kind::Text),
    field("server_certificate", Kind::Certificate),
    field("update_ca", Kind::Certificate),
    field("token", Kind::Text),
    field("authentication_by_query_param", Kind::Text),
];

const SECURITY: &[Field] = &[field("custom_ca_certs", Kind::List(&Kind::Certificate))];

/// The services that a seed can configure. Ceph and LINSTOR can be set up only through the API.
const SERVICES: &[Field] = &[
    field("iscsi", Kind::Object(ISCSI)),
    field("lvm", Kind::Object(LVM)),
    field("multipath", Kind::Object(MULTIPATH)),
    field("netbird", Kind::Object(NETBIRD)),
    field("nvme", Kind::Object(NVME)),
    field("ovn", Kind::Object(OVN)),
    field("tailscale", Kind::Object(TAILSCALE)),
    field("usbip", Kind::Object(USBIP)),
];

const ISCSI: &[Field] = &[
    field("enabled", Kind::Bool),
    field(
        "targets",
        Kind::List(&Kind::Object(&[
            required_field("target", Kind::Text),
            required_field("address", Kind::Text),
            field("port", Kind::Port),
        ])),
    ),
];

const LVM: &[Field] = &[
    field("enabled", Kind::Bool),
    field("system_id", Kind::Integer),
];

const MULTIPATH: &[Field] = &[field("enabled", Kind::Bool), field("wwns", TEXTS)];

const NETBIRD: &[Field] = &[
    field("enabled", Kind::Bool),
    field("setup_key", Kind::Text),
    field("management_url", Kind::Text),
    field("admin_url", Kind::Text),
    field("anonymize", Kind::Bool),
    field("block_inbound", Kind::Bool),
    field("block_lan_access", Kind::Bool),
    field("disable_client_routes", Kind::Bool),
    field("disable_server_routes", Kind::Bool),
    field("disable_dns", Kind::Bool),
    field("disable_firewall", Kind::Bool),
    field("dns_resolver_address", Kind::Text),
    field("external_ip_map", TEXTS),
    field("extra_dns_labels", TEXTS),
];

const NVME: &[Field] = &[
    field("enabled", Kind::Bool),
    field(
        "targets",
        Kind::List(&Kind::Object(&[
            required_field("transport", Kind::Text),
            required_field("address", Kind::Text),
            field("host_address", Kind::Text),
            field("port", Kind::Port),
            field("nqn", Kind::Text),
        ])),
    ),
];

const OVN: &[Field] = &[
    field("enabled", Kind::Bool),
    field("ic_chassis", Kind::Bool),
    field("database", Kind::Text),
    field("tls_client_certificate", Kind::Certificate),
    field("tls_client_key", Kind::Key),
    field("tls_ca_certificate", Kind::Certificate),
    field("tunnel_address", Kind::Text),
    field("tunnel_protocol", Kind::Text),
];

const TAILSCALE: &[Field] = &[
    field("enabled", Kind::Bool),
    field("login_server", Kind::Text),
    field("auth_key", Kind::Text),
    field("accept_routes", Kind::Bool),
    field("accept_dns", Kind::Bool),
    field("advertised_routes", TEXTS),
    field("advertise_exit_node", Kind::Bool),
    field("exit_node", Kind::Text),
    field("exit_node_allow_lan_access", Kind::Bool),
    field("serve_enabled", Kind::Bool),
    field("serve_port", Kind::Port),
    field("serve_service", Kind::Text),
    newest_field("port", Kind::Port),
];

const USBIP: &[Field] = &[
    field("enabled", Kind::Bool),
    field(
        "targets",
        Kind::List(&Kind::Object(&[
            required_field("address", Kind::Text),
            required_field("bus_id", Kind::Text),
        ])),
    ),
];

const STORAGE: &[Field] = &[field("pools", Kind::List(&Kind::Object(POOL)))];

const POOL: &[Field] = &[
    required_field("name", Kind::Text),
    required_field(
        "type",
        Kind::OneOf(&[
            "zfs-raid0",
            "zfs-raid1",
            "zfs-raid10",
            "zfs-raidz1",
            "zfs-raidz2",
            "zfs-raidz3",
        ]),
    ),
    required_field("devices", TEXTS),
    field("cache", TEXTS),
    field("log", TEXTS),
    field(
        "special",
        Kind::Object(&[
            required_field("type", Kind::Text),
            field("special_small_blocks_size_in_kb", Kind::Integer),
            required_field("devices", TEXTS),
        ]),
    ),
    field("allow_mixed_dev_sizes", Kind::Bool),
    field("alignment", Kind::Integer),
];

const MIGRATION_MANAGER: &[Field] = &[
    field(
        "trusted_client_certificates",
        Kind::List(&Kind::Certificate),
    ),
    field("apply_defaults", Kind::Bool),
    field(
        "preseed",
        Kind::Object(&[
            field(
                "system_certificate",
                Kind::Object(&[
                    field("certificate", Kind::Certificate),
                    field("key", Kind::Key),
                    field("ca", Kind::Certificate),
                ]),
            ),
            field(
                "system_network",
                Kind::Object(&[
                    field("rest_server_address", Kind::Text),
                    field("worker_endpoint", Kind::Text),
                ]),
            ),
            field("system_security", Kind::Object(SYSTEM_SECURITY)),
        ]),
    ),
];

const OPERATIONS_CENTER: &[Field] = &[
    field(
        "trusted_client_certificates",
        Kind::List(&Kind::Certificate),
    ),
    field("apply_defaults", Kind::Bool),
    field(
        "preseed",
        Kind::Object(&[
            field(
                "system_certificate",
                Kind::Object(&[
                    field("certificate", Kind::Certificate),
                    field("key", Kind::Key),
                ]),
            ),
            field(
                "system_network",
                Kind::Object(&[
                    field("address", Kind::Text),
                    field("rest_server_address", Kind::Text),
                ]),
            ),
            field("system_security", Kind::Object(SYSTEM_SECURITY)),
            field("system_updates", Kind::Object(SYSTEM_UPDATES)),
            field(
                "system_settings",
                Kind::Object(&[
                    field("log_level", Kind::Text),
                    field("server_registration_scriptlet", Kind::Text),
                ]),
            ),
        ]),
    ),
];

const SYSTEM_UPDATES: &[Field] = &[
    field("source", Kind::Text),
    field("signature_verification_root_ca", Kind::Certificate),
    field("filter_expression", Kind::Text),
    field("file_filter_expression", Kind::Text),
    field("updates_default_channel", Kind::Text),
    field("server_default_channel", Kind::Text),
    field("image_server_authentication_by_query_param", Kind::Bool),
];

const SYSTEM_SECURITY: &[Field] = &[
    field("trusted_tls_client_cert_fingerprints", TEXTS),
    field("trusted_https_proxies", TEXTS),
    field(
        "oidc",
        Kind::Object(&[
            field("issuer", Kind::Text),
            field("client_id", Kind::Text),
            field("scopes", Kind::Text),
            field("audience", Kind::Text),
            field("claim", Kind::Text),
        ]),
    ),
    field(
        "openfga",
        Kind::Object(&[
            field("api_token", Kind::Text),
            field("api_url", Kind::Text),
            field("store_id", Kind::Text),
        ]),
    ),
    field(
        "acme",
        Kind::Object(&[
            field("agree_tos", Kind::Bool),
            field("ca_url", Kind::Text),
            field("challenge", Kind::Text),
            field("domain", Kind::Text),
            field("email", Kind::Text),
            field("http_challenge_address", Kind::Text),
            field("provider", Kind::Text),
            field("provider_environment", TEXTS),
            field("provider_resolvers", TEXTS),
        ]),
    ),
];

//! The configuration of a `homelab_seed`, not validated yet, and the keys that the provider generates for it. A seed is
//! the set of files that IncusOS reads when a machine first starts.

use std::collections::BTreeMap;

use domain_spec::value::given::Given;
use domain_spec::value::input::one_line;
use serde::Deserialize;

use crate::install::machine;

/// A seed's configuration, without defaults applied.
#[derive(Clone, Default, PartialEq, Eq, Deserialize)]
pub struct Declared {
    #[serde(default)]
    pub machine: machine::Declared,
    /// The operator's client certificate for emergency access, in PEM form.
    pub break_glass_certificate: Given<String>,
    /// The certificate of the client that adds the machine to the cluster, in PEM form.
    pub joiner_certificate: Given<String>,
    #[serde(skip)]
    pub wireguard: Given<DeclaredWireguard>,
    /// The applications that IncusOS installs, such as `incus`.
    pub applications: Given<Vec<Given<String>>>,
    pub update: Given<DeclaredUpdate>,
    pub time: Given<DeclaredTime>,
    pub proxy: Given<DeclaredProxy>,
    pub tailscale: Given<DeclaredTailscale>,
    /// Additional seed files as JSON, keyed by the file name without its extension.
    pub extra_files: Given<BTreeMap<String, Given<String>>>,
    /// The release of IncusOS that reads the seed.
    #[serde(default, deserialize_with = "one_line")]
    pub incusos_release: Given<String>,
}

/// A machine's connection to the WireGuard overlay.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeclaredWireguard {
    pub cidr: Given<String>,
    /// The machine's address in the overlay.
    pub address: Given<String>,
    /// The hub's endpoint, as `host:port`.
    pub endpoint: Given<String>,
    /// The hub's public key.
    pub public_key: Given<String>,
    /// The keepalive interval in seconds.
    pub keepalive: Given<u64>,
}

/// The automatic update settings of IncusOS.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredUpdate {
    /// The release channel, such as `stable`.
    pub channel: Given<String>,
    /// Whether IncusOS reboots by itself to apply an update.
    pub auto_reboot: Given<bool>,
    /// The interval between update checks, or `never`.
    pub check_frequency: Given<String>,
    /// The times at which IncusOS may update.
    pub maintenance_windows: Given<Vec<DeclaredWindow>>,
}

/// A maintenance window. Without days, it applies every day.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredWindow {
    /// `Sunday` to `Saturday`.
    pub start_day_of_week: Given<String>,
    /// From 0 to 23.
    pub start_hour: Given<u64>,
    /// From 0 to 59.
    pub start_minute: Given<u64>,
    /// `Sunday` to `Saturday`.
    pub end_day_of_week: Given<String>,
    /// From 0 to 23.
    pub end_hour: Given<u64>,
    /// From 0 to 59.
    pub end_minute: Given<u64>,
}

/// The machine's time settings. Maintenance windows use this time zone.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredTime {
    /// A zone name such as `Europe/Vienna`. The default is UTC.
    #[serde(default, deserialize_with = "one_line")]
    pub timezone: Given<String>,
    /// DNS names or IP addresses.
    pub ntp_servers: Given<Vec<Given<String>>>,
}

/// An HTTP proxy.
#[derive(Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredProxy {
    /// The proxy's address, as `host:port`.
    #[serde(default, deserialize_with = "one_line")]
    pub host: Given<String>,
    pub use_tls: Given<bool>,
    #[serde(default, deserialize_with = "one_line")]
    pub username: Given<String>,
    /// Secret.
    #[serde(default, deserialize_with = "one_line")]
    pub password: Given<String>,
    /// The hosts that bypass the proxy. `*` is a wildcard.
    pub no_proxy: Given<Vec<Given<String>>>,
}

/// Prints no values, because the proxy may have a password.
impl core::fmt::Debug for DeclaredProxy {
    fn fmt(&self, formatter: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        formatter
            .debug_struct("DeclaredProxy")
            .finish_non_exhaustive()
    }
}

/// The Tailscale settings. Doesn't implement `Debug`, because it holds a key.
#[derive(Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredTailscale {
    pub enabled: Given<bool>,
    /// The URL of a self-hosted control server.
    #[serde(default, deserialize_with = "one_line")]
    pub login_server: Given<String>,
    /// Secret.
    #[serde(default, deserialize_with = "one_line")]
    pub auth_key: Given<String>,
    pub accept_routes: Given<bool>,
    pub accept_dns: Given<bool>,
    /// The subnets that the machine routes for the tailnet.
    pub advertised_routes: Given<Vec<Given<String>>>,
    pub advertise_exit_node: Given<bool>,
    /// The node through which the machine reaches the internet.
    pub exit_node: Given<String>,
    /// Whether the machine can still reach its LAN while it uses an exit node.
    pub exit_node_allow_lan_access: Given<bool>,
    /// Whether Tailscale Serve exposes Incus on the tailnet.
    pub serve_enabled: Given<bool>,
    pub serve_port: Given<u64>,
    pub serve_service: Given<String>,
    /// The port that Tailscale listens on. Requires an `incusos_release` of `NEWEST_FIELDS` or later.
    pub port: Given<u64>,
}

/// The keys that the provider generates once for each machine. Doesn't implement `Debug`, because it holds a secret.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Keys {
    /// The WireGuard private key in base64, or `None` without an overlay. Secret.
    pub wireguard: Option<String>,
    /// The certificate of the metrics collector, in PEM form. `None` until it is generated.
    pub metrics_certificate: Option<String>,
}

//! What a configuration says of a seed, as text, and the key material that was made for it.
//!
//! Before: `provider/src/resources/seed.rs` fills these. After: `check.rs` judges them, `files.rs` renders them.

use std::collections::BTreeMap;

use crate::install::machine;
use crate::value::given::Given;

/// A seed as a configuration has it; defaults are not filled in.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Declared {
    /// The machine that it is for.
    pub machine: machine::Declared,
    /// The operator's own certificate, in PEM form.
    pub break_glass_certificate: Given<String>,
    /// The certificate of the client that joins the machine, in PEM form.
    pub joiner_certificate: Given<String>,
    /// The machine's end of the overlay.
    pub wireguard: Given<DeclaredWireguard>,
    /// What IncusOS installs beside itself.
    pub applications: Given<Vec<Given<String>>>,
    /// How IncusOS keeps itself up to date.
    pub update: Given<DeclaredUpdate>,
    /// The machine's time zone, and where it gets the time from.
    pub time: Given<DeclaredTime>,
    /// The HTTP proxy through which IncusOS reaches the internet.
    pub proxy: Given<DeclaredProxy>,
    /// How the machine joins a tailnet.
    pub tailscale: Given<DeclaredTailscale>,
    /// Further files, as JSON by name without extension.
    pub extra_files: Given<BTreeMap<String, Given<String>>>,
    /// The release of IncusOS that reads the seed.
    pub incusos_release: Given<String>,
}

/// The overlay as one machine sees it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeclaredWireguard {
    /// The addresses of the overlay.
    pub cidr: Given<String>,
    /// The machine's own address there.
    pub address: Given<String>,
    /// Where the hub listens, as `host:port`.
    pub endpoint: Given<String>,
    /// Who the hub is.
    pub public_key: Given<String>,
    /// How often the machine makes itself heard, in seconds.
    pub keepalive: Given<u64>,
}

/// How IncusOS updates itself.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeclaredUpdate {
    /// Which releases are taken.
    pub channel: Given<String>,
    /// Whether it restarts by itself.
    pub auto_reboot: Given<bool>,
    /// How often it looks, or `never`.
    pub check_frequency: Given<String>,
    /// When it may.
    pub maintenance_windows: Given<Vec<DeclaredWindow>>,
}

/// One time of the week.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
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

/// The time of the machine, by which its maintenance windows are meant.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeclaredTime {
    /// Such as `Europe/Vienna`; UTC if it is not set.
    pub timezone: Given<String>,
    /// Names or addresses.
    pub ntp_servers: Given<Vec<Given<String>>>,
}

/// An HTTP proxy. No `Debug`: it holds a password.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct DeclaredProxy {
    /// Where it listens, as `host:port`.
    pub host: Given<String>,
    /// Whether it is spoken to over TLS.
    pub use_tls: Given<bool>,
    /// Who asks, if it wants to know.
    pub username: Given<String>,
    /// Secret.
    pub password: Given<String>,
    /// Hosts that are reached without it; `*` stands for any letters.
    pub no_proxy: Given<Vec<Given<String>>>,
}

/// How the machine joins a tailnet. No `Debug`: it holds a key.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct DeclaredTailscale {
    /// Whether it does.
    pub enabled: Given<bool>,
    /// Whose tailnet, if not Tailscale's own.
    pub login_server: Given<String>,
    /// What lets it in; secret.
    pub auth_key: Given<String>,
    /// Whether it takes the routes of others.
    pub accept_routes: Given<bool>,
    /// Whether it takes the resolvers of the tailnet.
    pub accept_dns: Given<bool>,
    /// Networks that are reached through it.
    pub advertised_routes: Given<Vec<Given<String>>>,
    /// Whether others may reach the internet through it.
    pub advertise_exit_node: Given<bool>,
    /// Through which node it reaches the internet.
    pub exit_node: Given<String>,
    /// Whether it still reaches its own network then.
    pub exit_node_allow_lan_access: Given<bool>,
    /// Whether Incus is served on the tailnet.
    pub serve_enabled: Given<bool>,
    /// On which port.
    pub serve_port: Given<u64>,
    /// Under which name.
    pub serve_service: Given<String>,
    /// The port that it listens on; release B only.
    pub port: Given<u64>,
}

/// What was made for one machine, once. No `Debug`: it holds a key.
#[derive(Clone, PartialEq, Eq)]
pub struct Keys {
    /// The private key of the tunnel, in base64; none without an overlay. Secret.
    pub wireguard: Option<String>,
    /// The certificate that its metrics are read with, in PEM form.
    pub metrics_certificate: String,
}

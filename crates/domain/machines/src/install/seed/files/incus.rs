//! Renders `incus.json`, the preseed that Incus applies at its first start. No certificate or certificate name may
//! appear twice. Incus would stop halfway at the duplicate, and a retry would fail on the certificates already added.

use std::collections::BTreeMap;

use domain_spec::value::certificate;
use serde::Serialize;

use super::{VERSION, if_known, to_json};
use crate::install::seed::declared::{Declared, Keys};
use crate::install::seed::{TOKEN_EXPIRY, TOKEN_EXPIRY_KEY};

/// The profile that gives a workload the Incus socket of its member. It works only for containers, because Incus
/// refuses such a proxy device for a virtual machine.
pub const SOCKET_PROFILE: &str = "incus-socket";

/// The path of the Incus socket inside a workload. It is in `/dev`, which exists at start and stays mounted. In `/run`,
/// a mount by systemd would hide the socket, and `/var/lib/incus` may be missing from the image.
pub const SOCKET_PATH: &str = "/dev/incus-socket";

/// The socket's path on the IncusOS host.
const MEMBER_SOCKET: &str = "/var/lib/incus/unix.socket";

#[derive(Serialize)]
struct File {
    version: &'static str,
    apply_defaults: bool,
    preseed: Preseed,
}

#[derive(Serialize)]
struct Preseed {
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    config: BTreeMap<&'static str, String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    profiles: Vec<Profile>,
    certificates: Vec<Certificate>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cluster: Option<Cluster>,
}

#[derive(Serialize)]
struct Profile {
    name: &'static str,
    project: &'static str,
    description: &'static str,
    devices: BTreeMap<&'static str, BTreeMap<&'static str, String>>,
}

#[derive(Serialize)]
struct Certificate {
    name: String,
    #[serde(rename = "type")]
    kind: &'static str,
    certificate: String,
}

/// The `cluster` section of the preseed. It can only create a cluster, because the provider joins machines later.
#[derive(Serialize)]
struct Cluster {
    server_name: String,
    enabled: bool,
}

/// The machine's role at first boot.
enum BootRole<'a> {
    /// Creates the storage pool, a cluster of one member and the socket profile.
    Bootstrap { address: &'a str },
    /// Trusts `joiner_certificate`. Creates no pool or network, because joining a cluster discards the machine's data.
    Join { address: &'a str },
    /// Runs as a standalone server, because the machine has no role or no static address.
    Standalone,
}

pub(super) fn render(seed: &Declared, keys: Option<&Keys>) -> Option<String> {
    let machine = &seed.machine;
    let name = if_known(&machine.name)?.cloned().unwrap_or_default();
    let role = if_known(&machine.role)?.map(String::as_str);
    let start = match (role, if_known(&machine.address)?) {
        (Some("bootstrap"), Some(address)) => BootRole::Bootstrap { address },
        (Some("join"), Some(address)) => BootRole::Join { address },
        _ => BootRole::Standalone,
    };
    let has_overlay = if_known(&seed.wireguard)?.is_some();
    let break_glass = if_known(&seed.break_glass_certificate)?;
    let mut certificates = vec![trusted(
        "break-glass".to_owned(),
        "client",
        break_glass.map_or("", String::as_str),
    )];
    if let BootRole::Join { .. } = start {
        let joiner = if_known(&seed.joiner_certificate)?.map_or("", String::as_str);
        certificates.push(trusted(format!("{name}-joiner"), "client", joiner));
    }
    certificates.push(trusted(
        format!("{name}-metrics"),
        "metrics",
        keys?.metrics_certificate.as_ref()?,
    ));
    let mut config = listen_addresses(&start, has_overlay);
    if let BootRole::Bootstrap { .. } = start {
        config.insert(TOKEN_EXPIRY_KEY, TOKEN_EXPIRY.to_owned());
    }
    to_json(&File {
        version: VERSION,
        // Always set `apply_defaults`. Its default in IncusOS depends on whether `incus.json` exists.
        apply_defaults: !matches!(start, BootRole::Join { .. }),
        preseed: Preseed {
            config,
            profiles: match start {
                BootRole::Bootstrap { .. } => vec![socket_profile()],
                BootRole::Join { .. } | BootRole::Standalone => Vec::new(),
            },
            certificates,
            cluster: match start {
                BootRole::Bootstrap { .. } => Some(Cluster {
                    server_name: name,
                    enabled: true,
                }),
                BootRole::Join { .. } | BootRole::Standalone => None,
            },
        },
    })
}

/// Returns the config keys for the listen addresses. Every member listens on its own IP address for cluster traffic. A
/// bootstrap machine with a WireGuard overlay also listens on the wildcard `:8443`. A joining machine gets `:8443` only
/// after the join, because Incus refuses to join a machine that listens on a wildcard.
fn listen_addresses(start: &BootRole<'_>, has_overlay: bool) -> BTreeMap<&'static str, String> {
    match start {
        BootRole::Bootstrap { address } if has_overlay => BTreeMap::from([
            ("cluster.https_address", format!("{address}:8443")),
            ("core.https_address", ":8443".to_owned()),
        ]),
        BootRole::Bootstrap { address } | BootRole::Join { address } => {
            BTreeMap::from([("core.https_address", format!("{address}:8443"))])
        }
        BootRole::Standalone => BTreeMap::new(),
    }
}

fn trusted(name: String, kind: &'static str, pem: &str) -> Certificate {
    Certificate {
        name,
        kind,
        certificate: certificate::normalised(pem),
    }
}

fn socket_profile() -> Profile {
    let device = BTreeMap::from([
        ("type", "proxy".to_owned()),
        ("bind", "instance".to_owned()),
        ("connect", format!("unix:{MEMBER_SOCKET}")),
        ("listen", format!("unix:{SOCKET_PATH}")),
        // Write access to the socket gives full control of Incus, so only the workload's root user has it.
        ("mode", "0600".to_owned()),
    ]);
    Profile {
        name: SOCKET_PROFILE,
        project: "default",
        description: "The Incus socket of the member that a workload is on",
        devices: BTreeMap::from([(SOCKET_PROFILE, device)]),
    }
}

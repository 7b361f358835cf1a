//! Renders `incus.json`, the preseed that Incus applies at its first start. A preseed that fails halfway can't be
//! retried, because Incus refuses certificates that it already trusts. So all certificates and their names must differ.

use std::collections::BTreeMap;

use serde::Serialize;

use super::{VERSION, if_known, to_json};
use crate::install::seed::declared::{Declared, Keys};
use crate::value::certificate;

/// The profile that gives a workload the Incus socket of its member. It works only for containers, because Incus
/// refuses such a proxy device for a virtual machine.
pub const SOCKET_PROFILE: &str = "incus-socket";

/// The socket's path inside the workload. `/dev` exists before the image starts and stays mounted, whereas systemd
/// mounts over `/run`, and an image may lack `/var/lib/incus`.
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

/// Has only the fields that create a cluster. The fields for joining one are omitted on purpose.
#[derive(Serialize)]
struct Cluster {
    server_name: String,
    enabled: bool,
}

/// The machine's role at first boot.
enum BootRole<'a> {
    /// Creates the storage pool, a cluster of one member and the socket profile.
    Bootstrap { address: &'a str },
    /// Trusts the joiner certificate and stays empty, because a join discards all existing data.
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
        &keys?.metrics_certificate,
    ));
    to_json(&File {
        version: VERSION,
        // Always set `apply_defaults`, because IncusOS has one default for a missing field and another for a missing
        // file.
        apply_defaults: !matches!(start, BootRole::Join { .. }),
        preseed: Preseed {
            config: config(&start, has_overlay),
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

/// Returns the listen addresses. A member needs a specific address that the others can reach. A bootstrap machine with
/// an overlay also listens on a wildcard. Incus refuses that for a joining machine, which gets the wildcard after the
/// join.
fn config(start: &BootRole<'_>, has_overlay: bool) -> BTreeMap<&'static str, String> {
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

//! Renders `network.json`: one NIC, matched by its MAC address, and the WireGuard overlay.

use core::net::Ipv4Addr;

use domain_spec::value::given::Given;
use domain_spec::value::mac::Mac;
use domain_spec::value::subnet::Subnet;
use serde::Serialize;

use super::proxy::Proxy;
use super::{VERSION, if_known, list_if_known, to_json};
use crate::install::machine;
use crate::install::seed::declared::{Declared, DeclaredTime, DeclaredWireguard, Keys};
use crate::install::seed::extra;
use crate::install::seed::extra::network::{TUNNEL, UPLINK};
use crate::install::seed::json::{self, Json};
use crate::install::seed::release::Release;

/// The MTU of WireGuard over IPv6 on a 1500-byte link. IncusOS would default to 1500.
const TUNNEL_MTU: u16 = 1420;

/// The default keepalive in seconds. After 30 idle seconds, a NAT router may block packets from the WireGuard hub.
const KEEPALIVE: u64 = 25;

#[derive(Serialize)]
struct File {
    version: &'static str,
    dns: Dns,
    #[serde(skip_serializing_if = "Option::is_none")]
    time: Option<Time>,
    #[serde(skip_serializing_if = "Option::is_none")]
    proxy: Option<Proxy>,
    interfaces: [Interface; 1],
    #[serde(skip_serializing_if = "Option::is_none")]
    wireguard: Option<[Tunnel; 1]>,
}

#[derive(Serialize)]
struct Dns {
    /// Without a hostname, the machine is named after its serial number, which the user would not recognise.
    hostname: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    nameservers: Vec<String>,
}

#[derive(Serialize)]
struct Time {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    ntp_servers: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    timezone: Option<String>,
}

#[derive(Serialize)]
struct Interface {
    name: &'static str,
    hwaddr: String,
    addresses: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    routes: Vec<Route>,
    /// Always `management` and `cluster`. Without roles, IncusOS would also send cluster traffic over WireGuard. The
    /// role `instances` is left out, because it creates an Incus network that every joining machine would need too.
    roles: [&'static str; 2],
    /// Always "no". Otherwise a NIC without a link blocks the boot permanently, such as when a switch starts slowly
    /// after a power cut. The first boot still waits for the network, because IncusOS retries a DNS lookup until it
    /// succeeds.
    required_for_online: &'static str,
}

#[derive(Serialize)]
struct Route {
    to: &'static str,
    via: String,
}

/// The WireGuard interface. It needs no listen port, because the machine opens the connection to the hub. It needs no
/// routes, because the prefix length in `addresses` creates the route to the hub.
#[derive(Serialize)]
struct Tunnel {
    name: &'static str,
    addresses: [String; 1],
    mtu: u16,
    private_key: String,
    peers: [Peer; 1],
    roles: [&'static str; 1],
}

#[derive(Serialize)]
struct Peer {
    public_key: String,
    endpoint: String,
    allowed_ips: [String; 1],
    persistent_keepalive: u64,
}

/// Extracts the WireGuard private key from a rendered `network.json`, the only place that stores it. The result is a
/// secret.
pub fn tunnel_key(network_file: &str) -> Option<String> {
    let file: serde_json::Value = serde_json::from_str(network_file).ok()?;
    let key = file["wireguard"][0]["private_key"].as_str();
    key.map(str::to_owned)
}

pub(super) fn render(seed: &Declared, keys: Option<&Keys>) -> Option<String> {
    let machine = &seed.machine;
    let network = if_known(&machine.network)?;
    let nameservers = match network {
        None => Vec::new(),
        Some(network) => list_if_known(&network.dns)?,
    };
    let wireguard = match if_known(&seed.wireguard)? {
        None => None,
        Some(declared) => Some([tunnel(declared, keys?.wireguard.as_ref()?)?]),
    };
    let file = to_json(&File {
        version: VERSION,
        dns: Dns {
            hostname: if_known(&machine.name)?.cloned().unwrap_or_default(),
            nameservers,
        },
        time: match if_known(&seed.time)? {
            None => None,
            Some(declared) => time(declared)?,
        },
        proxy: match if_known(&seed.proxy)? {
            None => None,
            Some(declared) => Some(Proxy::of(declared)?),
        },
        interfaces: [interface(machine)?],
        wireguard,
    })?;
    let files = if_known(&seed.extra_files)?;
    let further = files.and_then(|files| files.get("network"));
    match if_known(further.unwrap_or(&Given::Absent))? {
        None => Some(file),
        Some(further) => match extra::read("network", further, Release::of(&seed.incusos_release)?)
        {
            Ok(further) => merge_extra(&file, further),
            // Ignore an invalid `network` in `extra_files`. Validation reports its errors.
            Err(_) => Some(file),
        },
    }
}

/// Merges the user's `extra_files.network` into `file`. By default, the boot doesn't wait for the user's devices.
fn merge_extra(file: &str, further: Json) -> Option<String> {
    let (Ok(Json::Object(mut file)), Json::Object(further)) = (json::parse(file), further) else {
        return None;
    };
    for (name, value) in further {
        let position = file.iter().position(|(ours, _)| *ours == name);
        match (position, value) {
            (Some(position), Json::Object(fields)) => add(&mut file[position].1, fields),
            (Some(position), Json::List(devices)) => {
                let Json::List(ours) = &mut file[position].1 else {
                    return None;
                };
                for device in devices {
                    match (ours.first_mut(), device) {
                        (Some(card), Json::Object(fields)) if is_uplink(&fields) => {
                            add(card, fields)
                        }
                        (_, device) => ours.push(not_required(device)),
                    }
                }
            }
            (None, Json::List(devices)) => {
                let tunnel = file.iter().position(|(ours, _)| ours == "wireguard");
                let devices = devices.into_iter().map(not_required).collect();
                file.insert(tunnel.unwrap_or(file.len()), (name, Json::List(devices)));
            }
            // Only the field `version` reaches this arm. The generated file already has a `version`.
            _ => {}
        }
    }
    to_json(&Json::Object(file))
}

fn is_uplink(fields: &[(String, Json)]) -> bool {
    fields.contains(&("name".to_owned(), Json::Text(UPLINK.to_owned())))
}

fn add(object: &mut Json, further: Vec<(String, Json)>) {
    if let Json::Object(fields) = object {
        fields.extend(further.into_iter().filter(|(name, _)| name != "name"));
    }
}

fn not_required(mut device: Json) -> Json {
    const ONLINE: &str = "required_for_online";
    if device.get(ONLINE).is_none()
        && let Json::Object(fields) = &mut device
    {
        fields.push((ONLINE.to_owned(), Json::Text("no".to_owned())));
    }
    device
}

/// Renders the `time` section. Returns `Some(None)` to omit an empty section, so that existing seeds stay unchanged.
fn time(declared: &DeclaredTime) -> Option<Option<Time>> {
    let time = Time {
        ntp_servers: list_if_known(&declared.ntp_servers)?,
        timezone: if_known(&declared.timezone)?.cloned(),
    };
    let says_something = time.timezone.is_some() || !time.ntp_servers.is_empty();
    Some(says_something.then_some(time))
}

fn interface(machine: &machine::Declared) -> Option<Interface> {
    let mac = if_known(&machine.mac)?.cloned().unwrap_or_default();
    let network = if_known(&machine.network)?;
    let address = if_known(&machine.address)?;
    let dhcp = if_known(&machine.dhcp)?.copied();
    let cidr = match network {
        None => None,
        Some(network) => if_known(&network.cidr)?,
    };
    let gateway = match network {
        None => None,
        Some(network) => if_known(&network.gateway)?,
    };
    let mut addresses: Vec<String> = address
        .map(|address| with_prefix(address, cidr))
        .into_iter()
        .collect();
    // DHCP is the default without a static address. With one, a user may still enable DHCP to get DNS or a gateway.
    if dhcp.unwrap_or(address.is_none()) {
        addresses.push("dhcp4".to_owned());
    }
    let routes = match (address, gateway) {
        (Some(_), Some(gateway)) => vec![Route {
            to: "0.0.0.0/0",
            via: gateway.clone(),
        }],
        _ => Vec::new(),
    };
    Some(Interface {
        name: UPLINK,
        // Use the canonical notation, because IncusOS compares MAC addresses as strings.
        hwaddr: Mac::parse(&mac).map_or(mac, |mac| mac.to_string()),
        addresses,
        routes,
        roles: ["management", "cluster"],
        required_for_online: "no",
    })
}

fn tunnel(declared: &DeclaredWireguard, private_key: &str) -> Option<Tunnel> {
    let cidr = if_known(&declared.cidr)?;
    let address = if_known(&declared.address)?.cloned().unwrap_or_default();
    let hub = cidr
        .and_then(|text| Subnet::parse(text).ok())
        .map_or(Ipv4Addr::UNSPECIFIED, Subnet::first_usable);
    let peer = Peer {
        public_key: if_known(&declared.public_key)?.cloned().unwrap_or_default(),
        endpoint: if_known(&declared.endpoint)?.cloned().unwrap_or_default(),
        // Allow only the hub's address, so that the hub can't impersonate another machine.
        allowed_ips: [format!("{hub}/32")],
        persistent_keepalive: if_known(&declared.keepalive)?.copied().unwrap_or(KEEPALIVE),
    };
    Some(Tunnel {
        name: TUNNEL,
        // The overlay's prefix length creates the route to the hub.
        addresses: [with_prefix(&address, cidr)],
        mtu: TUNNEL_MTU,
        private_key: private_key.to_owned(),
        peers: [peer],
        roles: ["management"],
    })
}

fn with_prefix(address: &str, cidr: Option<&String>) -> String {
    let prefix = cidr
        .and_then(|text| Subnet::parse(text).ok())
        .map_or(32, Subnet::prefix_length);
    format!("{address}/{prefix}")
}

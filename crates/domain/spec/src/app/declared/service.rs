//! Validates `service`, the ports of an app that stay the same through rollouts. The preflight before a rollout finds
//! the problems that depend on the cluster.

use std::net::Ipv4Addr;

use super::DeclaredService;
use super::health::{attribute_path, read_duration};
use crate::app::AppType;
use crate::service::{self, DRAIN, MAX_PORTS, Port, Service, Transport};
use crate::value::given::Given;
use crate::value::issue::{Issue, Step, attribute};

const SSH: u16 = 22;

const PORTS: [&str; 2] = ["service", "ports"];

/// Returns `None` if a value is unknown or invalid, and `Some(None)` if `service` is not set.
pub fn read(
    given: &Given<DeclaredService>,
    r#type: Option<AppType>,
    issues: &mut Vec<Issue>,
) -> Option<Option<Service>> {
    let service = match given {
        Given::Absent => return Some(None),
        Given::Unknown => return None,
        Given::Known(service) => service,
    };
    match r#type {
        Some(AppType::Agent) => issues.push(Issue::new(
            attribute("service"),
            "An app of type `agent` can't have a `service`",
            "Only the types `generic-stateless`, `generic-exclusive` and `alloy` can. Remove `service`.",
        )),
        Some(AppType::Alloy) if service.address.is_set() => issues.push(Issue::new(
            attribute_path(&["service", "address"]),
            "An app of type `alloy` can't have a `service.address`",
            "Each member forwards the ports from its own address to its own collector. Remove `address`.",
        )),
        _ => {}
    }
    let drain = read_duration(&service.drain, DRAIN, &["service", "drain"], issues);
    let address = read_address(&service.address, issues);
    let is_on_member = !service.address.is_set();
    let ports = match &service.ports {
        Given::Absent => read_ports(&[], is_on_member, issues),
        Given::Unknown => None,
        Given::Known(texts) => read_ports(texts, is_on_member, issues),
    };
    Some(Some(Service {
        ports: ports?,
        drain: drain?,
        address: address?,
    }))
}

fn read_address(given: &Given<String>, issues: &mut Vec<Issue>) -> Option<Option<Ipv4Addr>> {
    let text = match given {
        Given::Absent => return Some(None),
        Given::Unknown => return None,
        Given::Known(text) => text,
    };
    let address = text.parse::<Ipv4Addr>().ok();
    let address = address.filter(|address| !matches!(address.octets()[0], 0 | 127 | 224..));
    if address.is_none() {
        issues.push(Issue::new(
            attribute_path(&["service", "address"]),
            format!("{text:?} isn't a valid address for an app"),
            "Write a free IPv4 address of your LAN, such as \"192.168.1.220\".",
        ));
    }
    address.map(Some)
}

fn read_ports(
    texts: &[Given<String>],
    is_on_member: bool,
    issues: &mut Vec<Issue>,
) -> Option<Vec<Port>> {
    if !(1..=MAX_PORTS).contains(&texts.len()) {
        issues.push(Issue::new(
            attribute_path(&PORTS),
            format!("A service needs 1 to {MAX_PORTS} ports"),
            format!(
                "`ports` has {} entries. Write, for example, `ports = [\"80:8080\"]`.",
                texts.len()
            ),
        ));
        return None;
    }
    let mut ports: Vec<Port> = Vec::new();
    for (index, text) in texts
        .iter()
        .enumerate()
        .filter(|(_, text)| !text.is_unknown())
    {
        let text = text.known().map_or("null", String::as_str);
        let path = [attribute_path(&PORTS), vec![Step::Index(index)]].concat();
        match text.parse::<Port>() {
            Err(why) => issues.push(Issue::new(
                path,
                format!("{text:?} isn't a valid port"),
                format!("{why}. Write \"80\", \"80:8080\" (users open 80, the workload listens on 8080) or \"53/udp\"."),
            )),
            Ok(port) if ports.iter().any(|other| other.collides(port)) => issues.push(Issue::new(
                path,
                format!("Port {port} is listed twice"),
                "Each listening port can be forwarded to only one workload port. Remove one of the entries.",
            )),
            Ok(port) if is_on_member && port.listen == SSH && port.protocol == Transport::Tcp => {
                let why = "Forwarding the SSH port to a workload would lock you out of the member.";
                issues.push(Issue { path, ..service::port_in_use(port, "SSH", why) });
            }
            Ok(port) => ports.push(port),
        }
    }
    (ports.len() == texts.len()).then_some(ports)
}

//! Chooses the destination of a firewall probe, and interprets the reply. A probe is a datagram from the agent to the
//! network address of one of its member's subnets. No machine has that address, so the member's kernel replies with an
//! ICMP error.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use domain_fleet::health::firewall::Rules;
use domain_fleet::observation::Status;
use domain_fleet::view::FleetView;
use domain_spec::app::device::is_true;
use domain_spec::bridge_name;
use domain_spec::value::subnet::Subnet;

/// The port of traceroute.
pub const PORT: u16 = 33434;

const DESTINATION_UNREACHABLE: u8 = 3;
const TIME_EXCEEDED: u8 = 11;

const HOST_UNREACHABLE: u8 = 1;
const PROHIBITED: u8 = 13;

/// An address of the member, with the network address of its subnet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Interface {
    address: Ipv4Addr,
    network: Ipv4Addr,
}

impl Interface {
    /// Parses a text such as `10.0.0.1/24`. Returns `None` if the subnet has no spare address.
    pub fn parse(text: &str) -> Option<Self> {
        let (address, subnet) = Subnet::parse_host(text).ok()?;
        (subnet.prefix_length() <= 30).then(|| Self {
            address,
            network: subnet.network(),
        })
    }
}

/// The subnets of a member.
#[derive(Debug, Default)]
pub struct Subnets {
    /// The config of each managed bridge.
    pub bridges: BTreeMap<String, BTreeMap<String, String>>,
    pub lan: Option<Interface>,
}

impl Subnets {
    fn bridge(&self, name: &str) -> Option<Interface> {
        Interface::parse(self.bridges.get(name)?.get("ipv4.address")?)
    }

    /// Returns the member's own address on a bridge.
    pub fn gateway(&self, bridge: &str) -> Option<Ipv4Addr> {
        Some(self.bridge(bridge)?.address)
    }

    /// Returns the probe from the agents' bridge to the bridge of an isolated stack. A single nftables table isolates
    /// all stacks.
    pub fn isolation_probe(&self, from: &str, to: &str) -> Option<Probe> {
        Some(Probe {
            subject: Subject::Isolation,
            from: self.bridge(from)?,
            to: self.bridge(to)?,
        })
    }

    /// Returns two probes that the member routes back into the agents' bridge. A firewall decides about the first. The
    /// second expires before that, so its answer shows that nothing else has lost the first.
    pub fn forwarding_probes(&self, bridge: &str) -> Option<[Probe; 2]> {
        let own = self.bridge(bridge)?;
        Some([Subject::Forwarding, Subject::Expiry].map(|subject| Probe {
            subject,
            from: own,
            to: own,
        }))
    }

    /// Returns the probe from the agents' bridge to the LAN. It has to target the LAN, because Incus 7 applies no NAT
    /// between its own bridges.
    pub fn nat_probe(&self, from: &str) -> Option<Probe> {
        let has_nat = is_true(self.bridges.get(from)?.get("ipv4.nat")?);
        // A public subnet belongs to a hosting provider, who may not want the probe's ARP requests.
        let to = self.lan.filter(|lan| has_nat && lan.address.is_private())?;
        Some(Probe {
            subject: Subject::Nat,
            from: self.bridge(from)?,
            to,
        })
    }
}

#[derive(Debug, Clone, Copy)]
enum Subject {
    Isolation,
    Nat,
    Forwarding,
    Expiry,
}

#[derive(Debug, Clone, Copy)]
pub struct Probe {
    subject: Subject,
    from: Interface,
    to: Interface,
}

impl Probe {
    pub fn destination(self) -> Ipv4Addr {
        self.to.network
    }

    /// Returns the gateway and the IP packet of a probe to the sender's own subnet, which no socket would send to the
    /// gateway. The kernel fills in the source and the checksum.
    pub fn detour(self) -> Option<(Ipv4Addr, Vec<u8>)> {
        const UDP: u8 = 17;
        let hops = match self.subject {
            Subject::Isolation | Subject::Nat => return None,
            Subject::Forwarding => 64,
            Subject::Expiry => 1,
        };
        let header = [0x45, 0, 0, 28, 0, 0, 0, 0, hops, UDP, 0, 0, 0, 0, 0, 0];
        let (to, port) = (self.destination().octets(), PORT.to_be_bytes());
        let packet = [&header[..], &to, &port, &port, &[0, 8, 0, 0]].concat();
        Some((self.from.address, packet))
    }

    /// Infers the state of the rules from an ICMP packet, including its IP header. Returns `None` unless the packet is
    /// the member's reply to this probe.
    pub fn judge(self, packet: &[u8]) -> Option<Rules> {
        const SOURCE: usize = 12;
        const QUOTED_DESTINATION: usize = 8 + 16;
        let address =
            |bytes: &[u8], at: usize| Some(Ipv4Addr::from(*bytes.get(at..)?.first_chunk::<4>()?));
        let icmp = packet.get(usize::from(packet.first()? & 0xf) * 4..)?;
        let (sender, [kind, code]) = (address(packet, SOURCE)?, *icmp.first_chunk::<2>()?);
        let expected = match self.subject {
            Subject::Expiry => TIME_EXCEEDED,
            _ => DESTINATION_UNREACHABLE,
        };
        let is_answer = kind == expected
            && address(icmp, QUOTED_DESTINATION)? == self.destination()
            && [self.from.address, self.to.address].contains(&sender);
        is_answer.then_some(match (self.subject, code) {
            (Subject::Isolation, PROHIBITED)
            | (Subject::Forwarding, HOST_UNREACHABLE)
            | (Subject::Expiry, _) => Rules::Loaded,
            // The kernel replies from its address nearest to the probe's source. A reply from the LAN address therefore
            // shows that NAT rewrote the source.
            (Subject::Nat, HOST_UNREACHABLE) if sender == self.to.address => Rules::Loaded,
            (Subject::Forwarding, _) | (_, HOST_UNREACHABLE) => Rules::Missing,
            _ => Rules::Unknown,
        })
    }
}

/// A running workload of an isolated stack.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IsolatedWorkload {
    pub app: String,
    pub bridge: String,
}

/// Returns the running isolated workloads by member. `only` limits the result to these apps.
pub fn isolated_workloads(
    view: &FleetView<'_>,
    only: Option<&[&str]>,
) -> BTreeMap<Option<String>, Vec<IsolatedWorkload>> {
    let mut members = BTreeMap::<_, Vec<_>>::new();
    for (app, observation) in view
        .apps
        .iter()
        .filter(|(app, _)| only.is_none_or(|only| only.contains(app)))
    {
        for workload in &observation.workloads {
            let mut links = observation
                .nics
                .get(&workload.name)
                .into_iter()
                .flat_map(|nics| &nics.links);
            if let Some(link) = links.find(|link| bridge_name::is_isolated(&link.network))
                && workload.status == Status::Running
            {
                members
                    .entry(workload.member.clone())
                    .or_default()
                    .push(IsolatedWorkload {
                        app: (*app).to_owned(),

                        bridge: link.network.clone(),
                    });
            }
        }
    }
    members
}

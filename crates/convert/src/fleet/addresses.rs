//! Writes a `homelab_network` for each network, with every machine pinned to its address.

use std::collections::{BTreeMap, HashMap};
use std::net::Ipv4Addr;

use domain_machines::install::network::{self, Config};
use domain_spec::value::given::Given;
use domain_spec::value::issue::Step;
use domain_spec::value::name;

use super::assignment::{self, Assignment};
use super::document::report_issue;
use super::machine::Machine;
use super::network::{Addressing, Lan, Network, Range};
use super::{Output, of_type};
use crate::hcl::{self, Block, Expr, Names, Object};
use crate::report::Report;

/// The machines with a fixed address, by name, each with the label of its `homelab_network`.
pub(super) type Members<'a> = HashMap<&'a str, String>;

const WEB_APP_TYPE: &str = "object({ cidr = string, gateway = string, dns = list(string), static_range = string, claims = map(string) })";

pub(super) fn write<'a>(
    networks: &[Network<'_>],
    machines: &'a [Machine<'a>],
    output: &mut Output,
    report: &mut Report,
) -> Members<'a> {
    let mut by_network = group(networks, machines, report);
    let (mut names, mut labels, mut members) = (Names::default(), Names::default(), Members::new());
    for network in networks {
        let mut machines = by_network.remove(network.name.value).unwrap_or_default();
        let name = names.claim(
            &name::suggest(network.name.value).unwrap_or_else(|| "lan".to_owned()),
            '-',
        );
        let mut body = Object::default().with("name", name.as_str());
        if name != network.name.value {
            let guess = format!(
                "The network is now called `{name}`, because its name must be a unique hostname label."
            );
            body.set("name", name.as_str()).comment(&guess);
            report.guess(network.name.location, guess);
        }
        match &network.addressing {
            Addressing::Invalid => continue,
            Addressing::InWebApp => from_variable(network, &machines, &mut body, output, report),
            Addressing::InRepository(lan) => {
                let Some(assignment) = assignment::of(network, lan, &machines, report) else {
                    continue;
                };
                check(&name, network, lan, &assignment, report);
                from_repository(network, lan, &assignment, &mut body, output, report);
                body.set("claims", claims(&assignment, report));
                machines = assignment
                    .pins
                    .into_iter()
                    .map(|(machine, _)| machine)
                    .collect();
            }
        }
        let label = labels.claim(&hcl::identifier(&name), '_');
        members.extend(machines.iter().map(|one| (one.name.value, label.clone())));
        output
            .machines
            .push(Block::new("resource", &["homelab_network", &label], body));
    }
    members
}

/// Groups the machines by the name of their network.
fn group<'a>(
    networks: &[Network<'_>],
    machines: &'a [Machine<'a>],
    report: &mut Report,
) -> HashMap<String, Vec<&'a Machine<'a>>> {
    let mut groups = HashMap::from_iter(
        networks
            .iter()
            .map(|one| (one.name.value.to_owned(), Vec::new())),
    );
    for (machine, network) in machines.iter().filter_map(|one| Some((one, one.network?))) {
        match groups.get_mut(network.value) {
            Some(group) => Vec::push(group, machine),
            None => report.error(
                network.location,
                "No `kind: Network` has this name. Correct the name, or add the network.",
            ),
        }
    }
    groups
}

fn cidr(lan: &Lan) -> String {
    format!("{}/{}", lan.subnet.start(), lan.prefix_length)
}

fn range_text(range: &Range) -> String {
    format!("{}-{}", range.start(), range.end())
}

/// Runs the provider's checks, and reports each issue at its line of the input.
fn check(
    name: &str,
    network: &Network<'_>,
    lan: &Lan,
    assignment: &Assignment<'_>,
    report: &mut Report,
) {
    let known = |address: &Ipv4Addr| Given::Known(address.to_string());
    // `machine` has reported the invalid names.
    let pins = assignment
        .pins
        .iter()
        .filter(|(machine, _)| name::check_name(machine.name.value).is_ok());
    let pins = BTreeMap::from_iter(pins.map(|pin| (pin.0.name.value.to_owned(), pin)));
    let config = Config {
        name: Given::Known(name.to_owned()),
        kind: Given::Absent,
        cidr: Given::Known(cidr(lan)),
        gateway: lan.gateway.as_ref().map_or(Given::Unknown, known),
        dns: Given::Known(lan.dns.iter().map(known).collect()),
        static_range: Given::Known(range_text(&assignment.static_range)),
        claims: Given::Known(
            pins.iter()
                .map(|(name, (_, pin))| (name.clone(), known(pin)))
                .collect(),
        ),
    };
    let line_of = |key| network.document.get(key).map(|node| &node.location);
    for issue in network::check(&config) {
        let location = match issue.path.as_slice() {
            [_, Step::Key(name)] => pins
                .get(name)
                .map(|(one, _)| one.static_ip.map_or(one.name.location, |(_, line)| line)),
            [Step::Attribute("static_range")] => line_of("dhcp_excluded_range").or(line_of("dhcp")),
            [Step::Attribute(key), ..] => line_of(key),
            _ => None,
        };
        report_issue(&issue, location.unwrap_or(network.name.location), report);
    }
}

fn from_repository(
    network: &Network<'_>,
    lan: &Lan,
    assignment: &Assignment<'_>,
    body: &mut Object,
    output: &mut Output,
    report: &mut Report,
) {
    body.set("cidr", cidr(lan));
    let gateway = lan.gateway.map(|address| Expr::from(address.to_string()));
    let gateway = gateway.unwrap_or_else(|| {
        let name = network.name.value;
        let description = format!("The address of the router in the network {name}.");
        let variable = output.variable(&format!("{name}_gateway"), description, of_type("string"));
        report.todo(network.name.location, format!("The network has no gateway. Set the variable `{variable}` to the address of your router."));
        Expr::code(format!("var.{variable}"))
    });
    body.set("gateway", gateway);
    body.set("dns", Expr::list(lan.dns.iter().map(ToString::to_string)));
    let range = body.set("static_range", range_text(&assignment.static_range));
    if let Some(guess) = assignment.range_guess {
        range.comment(guess);
    }
}

fn claims(assignment: &Assignment<'_>, report: &mut Report) -> Object {
    let mut claims = Object::default();
    for (machine, address) in &assignment.pins {
        let claim = claims.set(machine.name.value, address.to_string());
        if machine.static_ip.is_none() {
            claim.comment(
                "A guess: homelab-ops assigned this address. Compare it with `incus cluster list`.",
            );
            report.guess(
                machine.name.location,
                format!(
                    "The machine has no `static_ip`. A first sync of this repository gives it {address}, but an \
                     earlier version may have given it another address. Compare it with `incus cluster list`, and \
                     correct `claims` if they differ."
                ),
            );
        }
    }
    claims
}

/// Keeps the addresses out of the HCL, as the repository does.
fn from_variable(
    network: &Network<'_>,
    machines: &[&Machine<'_>],
    body: &mut Object,
    output: &mut Output,
    report: &mut Report,
) {
    let name = network.name.value;
    let description = format!(
        "The addresses of the network {name}. `claims` maps each of its machines to its current address."
    );
    let variable = output.variable(name, description, of_type(WEB_APP_TYPE));
    for key in ["cidr", "gateway", "dns", "static_range", "claims"] {
        body.set(key, Expr::code(format!("var.{variable}.{key}")));
    }
    report.todo(
        network.name.location,
        format!(
            "Only the web app of homelab-ops knows the addresses of this network. Set the variable `{variable}` in \
             `terraform.tfvars`. `static_range` is the old `dhcp_excluded_range`. In `claims`, give each machine the \
             address that `incus cluster list` shows."
        ),
    );
    for (_, location) in machines.iter().filter_map(|one| one.static_ip) {
        report.error(location, "The machine has a `static_ip`, but its network has no `cidr`. Add the network's addresses, or remove `static_ip`.");
    }
}

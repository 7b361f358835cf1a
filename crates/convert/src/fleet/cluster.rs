//! Writes the machines, their cluster members, and the import of the members that exist.

use super::Output;
use super::addresses::Members;
use super::document::Text;
use super::machine::Machine;
use crate::hcl::{Block, Expr, Object};
use crate::report::Report;

/// The address of the resource that has all members.
pub(super) const MEMBERS: &str = "homelab_cluster_member.node";

pub(super) fn write(
    machines: &[Machine<'_>],
    members: &Members<'_>,
    primary: Option<Text<'_>>,
    output: &mut Output,
    report: &mut Report,
) {
    let bootstrap = bootstrap(machines, members, primary);
    let (mut fixed, mut dynamic) = (Object::default(), Object::default());
    for machine in machines {
        let name = machine.name.value;
        let mut settings = Object::default().with("mac", machine.mac.map_or("", |mac| mac.value));
        let table = if let Some(network) = members.get(name) {
            let role = settings.set(
                "role",
                if bootstrap == Some(name) {
                    "bootstrap"
                } else {
                    "join"
                },
            );
            if bootstrap == Some(name) && machine.role.is_none() {
                let guess = "The converter chose this machine for the role `bootstrap`. The role has no effect on an existing member.";
                role.comment(guess);
                report.guess(machine.name.location, guess);
            }
            settings.set("network", Expr::code(format!("homelab_network.{network}")));
            &mut fixed
        } else {
            report.warn(
                machine.name.location,
                "The machine uses DHCP, because it has no `static_ip` and its network has no range. It gets no \
                 cluster member, which needs a fixed address.",
            );
            &mut dynamic
        };
        settings.set(
            "security",
            machine
                .security
                .clone()
                .map_or(Expr::code("null"), Expr::from),
        );
        table.set(name, settings);
    }
    if !fixed.is_empty() {
        write_members(fixed, output);
    }
    if !dynamic.is_empty() {
        output.machines.push(instances("dhcp", dynamic.into(), &[]));
    }
}

/// Returns the declared bootstrap machine, or else the primary, or else the first machine that isn't declared to join.
fn bootstrap<'a>(
    machines: &[Machine<'a>],
    members: &Members<'_>,
    primary: Option<Text<'_>>,
) -> Option<&'a str> {
    let candidates = machines
        .iter()
        .filter(|one| members.contains_key(one.name.value));
    let rank = |one: &&Machine<'_>| match one.role {
        Some(role) if role.value == "bootstrap" => Some(0),
        Some(_) => None,
        None if primary.is_some_and(|primary| primary.value == one.name.value) => Some(1),
        None => Some(2),
    };
    let ranked = candidates.filter_map(|one| Some((rank(&one)?, one.name.value)));
    ranked.min_by_key(|(rank, _)| *rank).map(|(_, name)| name)
}

fn write_members(machines: Object, output: &mut Output) {
    let addressing = [
        ("role", "each.value.role"),
        ("network", "each.value.network"),
        ("address", "each.value.network.assignments[each.key]"),
    ];
    let member = code(&[
        ("for_each", "homelab_instance.node"),
        ("name", "each.key"),
        ("address", "each.value.address"),
        ("role", "each.value.role"),
    ]);
    output.machines.extend([
        Block::new("locals", &[], Object::default().with("machines", machines)),
        instances("node", Expr::code("local.machines"), &addressing),
        Block::new("resource", &["homelab_cluster_member", "node"], member),
    ]);
    output.has_members = true;

    let existing =
        "setintersection(keys(local.machines), data.homelab_cluster.existing.members[*].name)";
    let for_each = format!("data.homelab_cluster.existing.clustered ? {existing} : []");
    let to = format!("{MEMBERS}[each.key]");
    let mut import = Block::new(
        "import",
        &[],
        code(&[("for_each", &for_each), ("to", &to), ("id", "each.key")]),
    );
    import.comments.push(
        "Imports the machines that are members already. The apply adds the others to the cluster."
            .to_owned(),
    );
    let cluster = Block::new("data", &["homelab_cluster", "existing"], Object::default());
    output.imports.extend([cluster, import]);
}

fn instances(label: &str, machines: Expr, addressing: &[(&str, &str)]) -> Block {
    let mut body = Object::default().with("for_each", machines);
    let own = [
        ("name", "each.key"),
        ("mac", "each.value.mac"),
        ("security", "each.value.security"),
    ];
    for (key, value) in own.iter().chain(addressing) {
        body.set(key, Expr::code(*value));
    }
    Block::new("resource", &["homelab_instance", label], body)
}

fn code(attributes: &[(&str, &str)]) -> Object {
    attributes
        .iter()
        .fold(Object::default(), |body, (key, value)| {
            body.with(key, Expr::code(*value))
        })
}

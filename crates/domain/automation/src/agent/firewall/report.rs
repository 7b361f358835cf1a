//! Reports members that have lost their firewall rules, members whose firewall blocks our bridges, and members whose
//! stack isolation no agent has checked.

use std::collections::BTreeSet;

use domain_fleet::health::firewall::Rules;
use domain_fleet::report::object::Object;
use domain_fleet::report::{Finding, Report};
use domain_fleet::view::FleetView;
use domain_spec::bridge_name;
use domain_workloads::service::bridge::FIREWALL_ADVICE;

use super::docker::networks;
use super::probe::isolated_workloads;

const CAUSE: &str = "a program has flushed nftables, as a reload of the service `nftables` does";

/// Adds findings for the probe results that the agents have published.
pub(crate) fn add_published(report: &mut Report, view: &FleetView<'_>, only: Option<&[&str]>) {
    for (member, workloads) in isolated_workloads(view, only) {
        let here = view.reports.iter().filter(|one| one.member == member);
        let found = Vec::from_iter(here.filter_map(|one| Some(one.firewall?.isolation)));
        let machine = machine(member.as_deref());
        if found.contains(&Rules::Missing) {
            let apps = BTreeSet::from_iter(workloads.iter().map(|one| &one.app));
            report
                .problems
                .extend(apps.into_iter().map(|app| open_app(app, machine)));
        } else if !found.contains(&Rules::Loaded) {
            report.notes.push(unchecked(machine));
        }
    }
    for one in view.reports {
        let (Some(firewall), member) = (one.firewall, &one.member) else {
            continue;
        };
        let is_here = |app: &&str| {
            view.apps.get(app).is_some_and(|observation| {
                observation
                    .workloads
                    .iter()
                    .any(|one| one.member == *member)
            })
        };
        if only.is_some_and(|only| !only.iter().any(is_here)) {
            continue;
        }
        let machine = machine(member.as_deref());
        if firewall.bridges == Rules::Missing
            && networks(view, member)
                .iter()
                .any(|name| bridge_name::is_ours(name))
        {
            report
                .problems
                .push(blocked(machine).about(Object::Agent(one.agent.clone())));
        }
        if firewall.incus == Rules::Missing {
            report.problems.push(Finding {
                reason: Some(CAUSE.to_owned()),
                ..Finding::new(
                    format!("The firewall rules of Incus are missing on {machine}, so its apps don't reach the LAN"),
                    format!("The agent loads them again, unless it is on hold. If this lasts, run `systemctl restart incus` on {machine}."),
                )
                .about(Object::Agent(one.agent.clone()))
            });
        }
    }
}

fn blocked(machine: &str) -> Finding {
    Finding::new(
        format!("A firewall on {machine} blocks the bridges `homelab-…`"),
        format!(
            "Private networks, isolated stacks and addresses of services need forwarded packets. {FIREWALL_ADVICE}"
        ),
    )
}

fn open_app(app: &str, machine: &str) -> Finding {
    Finding {
        reason: Some(CAUSE.to_owned()),
        ..Finding::new(
            format!("App {app} is not isolated, because its firewall rules are missing on {machine}"),
            format!("The agent loads them again, unless it is on hold. If this lasts, run `homelabctl restart {app}`."),
        )
        .about(Object::App(app.to_owned()))
    }
}

fn unchecked(machine: &str) -> Finding {
    Finding::new(
        format!("No agent has checked that the firewall on {machine} still isolates its stacks"),
        format!(
            "A running agent does that within seconds. Without one, run `nft list tables | grep homelab-isolation` \
             on {machine}. If that prints nothing, run `systemctl restart incus` there, and restart one app of each isolated stack."
        ),
    )
    .about(Object::Isolation(machine.to_owned()))
}

fn machine(member: Option<&str>) -> &str {
    member.unwrap_or("the server")
}

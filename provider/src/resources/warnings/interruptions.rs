//! Warns of the apps, addresses and jobs that a move, or work on a member, interrupts. Plans use the read of the refresh.

use domain_automation::maintenance::{MemberWork, left_by_evacuation};
use domain_fleet::unit::Unit;
use domain_protection::moves::describe_declared;
use reconcile::cluster::Cluster;
use reconcile::snapshot;
use tfplugin::{Diagnostic, Value};

use super::look;
use crate::session::Session;

/// Warns if the declared member of an app or a stack changes. `members` has its prior value and its new one.
pub(crate) async fn of_move(
    session: &Session,
    unit: Option<Unit>,
    members: [&Value; 2],
) -> Option<Diagnostic> {
    let [before, after] = members;
    let (unit, to) = unit.zip(after.as_str()).filter(|_| before != after)?;
    let (cluster, look) = look(session).await?;
    let names = Vec::from_iter(look.listing.members.iter().map(|one| one.name.as_str()));
    // This is no error, because the same apply may join the member.
    if !names.is_empty() && !names.contains(&to) {
        let detail = format!(
            "The members are {}. Unless {to} joins first, the apply refuses to move {unit}.",
            names.join(", ")
        );
        return warning(format!("The member {to} does not exist"), &[detail]);
    }
    let lines = describe_declared(
        &look.view(&cluster.project),
        &look.stored_volumes,
        &unit,
        to,
    );
    warning(format!("The move to {to} interrupts {unit}"), &lines)
}

/// Warns of the change of a member from `prior` to `config`, which is null for a destroy.
pub(crate) async fn of_member(
    session: &Session,
    config: &Value,
    prior: &Value,
) -> Option<Diagnostic> {
    let (member, rollout_record) = prior
        .attr("name")
        .as_str()
        .zip(member_work(config, prior))?;
    let (cluster, look) = look(session).await?;
    let noun = match rollout_record {
        // Incus can't remove the last member, so everything on it keeps running.
        MemberWork::Removal { .. } if look.listing.members.len() < 2 => return None,
        MemberWork::Removal { .. } => "removal",
        MemberWork::Evacuation => "evacuation",
        MemberWork::NetworkRestart => "restart of the network",
        MemberWork::Reboot => "reboot",
    };
    let lines = rollout_record.describe(&look.view(&cluster.project), &look.stored_volumes, member);
    warning(
        format!("The {noun} of member {member} affects apps or jobs"),
        &lines,
    )
}

/// Warns of the apps that an evacuation has really left stopped. The plan can't know every obstacle to a move.
pub(crate) async fn after_update(
    cluster: &Cluster,
    state: &Value,
    prior: &Value,
) -> Option<Diagnostic> {
    member_work(state, prior).filter(|work| *work == MemberWork::Evacuation)?;
    let member = prior.attr("name").as_str()?;
    let snapshot = Box::pin(snapshot::read_basic(cluster)).await.ok()?;
    let down = left_by_evacuation(&snapshot.view(&cluster.project), member)?;
    let advice = format!(
        "To run one elsewhere, use `homelabctl move` with --allow-stop before you switch {member} off."
    );
    warning(
        format!("The evacuation of member {member} has stopped apps"),
        &[down, advice],
    )
}

fn member_work(config: &Value, prior: &Value) -> Option<MemberWork> {
    let is_evacuated = |object: &Value| object.attr("state").as_str() == Some("evacuated");
    let is_set = |name| prior.attr("on_destroy").attr(name).as_bool() == Some(true);
    let changes = |section| {
        let wanted = config.attr("os").attr(section);
        !wanted.is_null() && wanted != prior.attr("os").attr(section)
    };
    if config.attr("name") != prior.attr("name") {
        Some(MemberWork::Removal {
            evacuates: is_set("evacuate"),
            is_forced: is_set("force"),
        })
    } else if is_evacuated(config) && !is_evacuated(prior) {
        Some(MemberWork::Evacuation)
    } else {
        (changes("time") || changes("proxy")).then_some(MemberWork::NetworkRestart)
    }
}

fn warning(summary: String, lines: &[String]) -> Option<Diagnostic> {
    (!lines.is_empty()).then(|| Diagnostic::warning(summary).detail(lines.join("\n")))
}

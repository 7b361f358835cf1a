//! Validates `type`, `replicas`, `placement` and `live_migration`.

use super::{Declared, MAX_REPLICAS};
use crate::app::kind::PER_NODE;
use crate::app::{AppType, Placement, Replicas};
use crate::value::given::Given;
use crate::value::issue::{Issue, Step, attribute};

pub(super) fn read_type(given: &Given<String>, issues: &mut Vec<Issue>) -> Option<AppType> {
    let text = given.known()?;
    let found = AppType::ALL.into_iter().find(|one| one.name() == text);
    if found.is_none() {
        let names: Vec<String> = AppType::ALL.map(|one| format!("{:?}", one.name())).into();
        issues.push(Issue::new(
            attribute("type"),
            format!("Unknown app type {text:?}"),
            format!(
                "Expected one of {}. Use \"generic-stateless\" for apps without data of their own, and \"generic-exclusive\" for \
                 apps with a volume, a host port or a fixed address.",
                names.join(", ")
            ),
        ));
    }
    found
}

/// Reads `replicas`, which has no default and can't be 0.
pub(super) fn read_replicas(
    declared: &Declared,
    r#type: Option<AppType>,
    issues: &mut Vec<Issue>,
) -> Option<Replicas> {
    let text = declared.replicas.known()?;
    let replicas = match text.parse() {
        Ok(Replicas::Count(count)) if count > MAX_REPLICAS => None,
        parsed => parsed.ok(),
    };
    let Some(replicas) = replicas else {
        issues.push(invalid_replicas(text));
        return None;
    };
    let once_per_machine = r#type.filter(|one| matches!(one, AppType::Agent | AppType::Alloy));
    if let (Some(r#type), Replicas::Count(_)) = (once_per_machine, replicas) {
        issues.push(Issue::new(
            attribute("replicas"),
            "An app of this type runs once on each machine",
            format!(
                "`replicas` is {text:?}, and the type is {:?}. Expected `replicas = \"per-node\"`.",
                r#type.name()
            ),
        ));
        return None;
    }
    Some(replicas)
}

fn invalid_replicas(text: &str) -> Issue {
    Issue::new(
        attribute("replicas"),
        "The number of replicas is not valid",
        format!(
            "`replicas` is {text:?}. Expected a whole number from 1 to {MAX_REPLICAS} without \
             leading zeros, or \"per-node\" for one replica on each machine of the cluster. To switch the app off, run `homelabctl stop`."
        ),
    )
}

/// Reads `placement`. A per-node app can't have one, because it runs on every machine.
pub(super) fn read_placement(
    declared: &Declared,
    issues: &mut Vec<Issue>,
) -> Option<Option<Placement>> {
    let placement = match &declared.placement {
        Given::Absent => return Some(None),
        Given::Unknown => return None,
        Given::Known(placement) => placement,
    };
    if declared.replicas.known().map(String::as_str) == Some(PER_NODE) {
        issues.push(Issue::new(
            attribute("placement"),
            "A per-node app can't have a placement",
            "`replicas` is \"per-node\", so a workload runs on each machine of the cluster. Remove `placement`, or declare a number \
             of replicas.",
        ));
        return None;
    }
    let at = |name| vec![Step::Attribute("placement"), Step::Attribute(name)];
    let group = placement.group.optional(|group| Some(group.clone()));
    let member = placement.member.optional(|member| Some(member.clone()));
    let is_valid = |name: &String| !name.is_empty() && !name.contains(['/', ' ', ':']);
    if let Some(group) = placement.group.known().filter(|group| !is_valid(group)) {
        issues.push(Issue::new(
            at("group"),
            "The name of the cluster group is not valid",
            format!("The group is {group:?}. Expected the name of a cluster group, as `incus cluster group list` shows it."),
        ));
    }
    if let Some(member) = placement.member.known().filter(|member| !is_valid(member)) {
        issues.push(Issue::new(
            at("member"),
            "The name of the member is not valid",
            format!("The member is {member:?}. Expected a name that `incus cluster list` shows."),
        ));
    }
    let placement = Placement {
        group: group?,
        member: member?,
        moved_from: None,
        allow_stop: placement
            .allow_stop
            .optional(|flag| Some(*flag))?
            .unwrap_or_default(),
    };
    Some((placement != Placement::default()).then_some(placement))
}

/// Reads `live_migration`, which needs a virtual machine without local volumes.
pub(super) fn read_live_migration(declared: &Declared, issues: &mut Vec<Issue>) -> Option<bool> {
    let wanted = match declared.live_migration {
        Given::Absent => return Some(false),
        Given::Unknown => return None,
        Given::Known(wanted) => wanted,
    };
    let kind = declared.workload.known().map(|workload| &workload.kind);
    let is_container = match kind {
        Some(Given::Unknown) => false,
        Some(Given::Known(kind)) => kind != "vm",
        Some(Given::Absent) => true,
        None => !declared.workload.is_unknown(),
    };
    let volumes = declared.volumes.known();
    let is_local = |class: &Given<String>| {
        !class.is_unknown() && class.known().is_none_or(|class| class == "local")
    };
    let mut volumes = volumes.into_iter().flatten();
    let local = volumes.find(|(_, one)| one.known().is_some_and(|one| is_local(&one.class)));
    let seen = match (wanted, is_container, local) {
        (true, true, _) => {
            "`workload.kind` is not \"vm\", and containers can't migrate live".to_owned()
        }
        (true, false, Some((name, _))) => {
            format!("Volume {name:?} is local, so it can't move")
        }
        _ => return Some(wanted),
    };
    issues.push(Issue::new(
        attribute("live_migration"),
        "This app can't use live migration",
        format!(
            "`live_migration` is true. {seen}. Use a virtual machine without local volumes, or remove `live_migration`."
        ),
    ));
    None
}

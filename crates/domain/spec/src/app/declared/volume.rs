//! Validates an app's own `volumes`. The preflight before a rollout checks that the storage pools exist.

use std::collections::BTreeMap;

use super::parse::{self, read_each};
use super::{Declared, DeclaredVolume};
use crate::app::{AppType, Strategy, Volume, VolumeClass};
use crate::value::given::Given;
use crate::value::issue::{Issue, Step, attribute, element};
use crate::value::name;

pub(super) fn read(
    declared: &Declared,
    r#type: Option<AppType>,
    issues: &mut Vec<Issue>,
) -> Option<BTreeMap<String, Volume>> {
    let volumes = declared.volumes.known().into_iter().flatten();
    let is_own = |volume: &Given<DeclaredVolume>| {
        volume
            .known()
            .is_some_and(|volume| !volume.from_stack.is_set())
    };
    if let Some(r#type) = r#type.filter(|one| one.strategy() == Strategy::BlueGreen)
        && volumes.clone().any(|(_, volume)| is_own(volume))
    {
        issues.push(Issue::new(
            attribute("volumes"),
            "An app of this type can't have volumes",
            format!(
                "The type is {:?}: the old and the new generation run at the same time, and both would write to the same volume. \
                 Expected `type = \"generic-exclusive\"`, which stops the old one first.",
                r#type.name()
            ),
        ));
    }
    volumes.for_each(|(name, _)| check_name(name, declared, issues));
    let read = read_each(&declared.volumes, |name, volume| match volume.from_stack {
        Given::Absent => read_one(name, volume, issues).map(Some),
        // A volume with `from_stack` belongs to the stack, so it is validated together with the attribute `stack`.
        Given::Known(_) => Some(None),
        Given::Unknown => None,
    })?;
    let own = read
        .into_iter()
        .filter_map(|(name, volume)| Some((name, volume?)))
        .collect();
    issues.extend(check_mixed_classes(&own));
    Some(own)
}

/// Refuses a mix of local and replicated volumes. A local volume ties the workload to one member, so replication
/// wouldn't help.
fn check_mixed_classes(volumes: &BTreeMap<String, Volume>) -> Option<Issue> {
    let of = |class| {
        let mut all = volumes.iter();
        all.find(|(_, volume)| volume.class == class)
            .map(|(name, _)| name)
    };
    let (local, replicated) = (of(VolumeClass::Local)?, of(VolumeClass::Replicated)?);
    Some(Issue::new(
        element("volumes", local),
        "Local and replicated volumes in one app",
        format!(
            "Volume {local:?} is local, and volume {replicated:?} is replicated. The local volume would keep the app \
             from moving to another member. Give all volumes the same `class`, or split the app in two."
        ),
    ))
}

/// Checks a volume's name, which becomes a device name and part of the storage volume's name.
fn check_name(name: &str, declared: &Declared, issues: &mut Vec<Issue>) {
    issues.extend(name::issue(element("volumes", name), "volume", name));
    let devices = declared
        .workload
        .known()
        .and_then(|one| one.devices.known());
    if name == "root" || devices.is_some_and(|devices| devices.contains_key(name)) {
        issues.push(Issue::new(
            element("volumes", name),
            "A volume has the name of a device",
            format!("The volume is attached as device {name:?}, and a device with this name already exists. Choose another name."),
        ));
    }
}

fn read_one(name: &str, volume: &DeclaredVolume, issues: &mut Vec<Issue>) -> Option<Volume> {
    let class = match volume.class.known().map(String::as_str) {
        Some("local") => Some(VolumeClass::Local),
        Some("replicated") => Some(VolumeClass::Replicated),
        Some(other) => {
            issues.push(Issue::new(
                at(name, "class"),
                "Unknown volume class",
                format!(
                    "The class is {other:?}. Expected \"local\", on the disk of one member, or \"replicated\", on a pool that \
                     all members share."
                ),
            ));
            None
        }
        None => (!volume.class.is_unknown()).then_some(VolumeClass::Local),
    };
    let path = volume.path.known().filter(|path| {
        let is_sound = path.starts_with('/') && path.len() > 1 && !path.ends_with('/') && !path.contains("//");
        if !is_sound {
            issues.push(Issue::new(
                at(name, "path"),
                "The path of a volume is not valid",
                format!("The path is {path:?}. Expected an absolute path without a slash at its end, such as \"/var/lib/data\"."),
            ));
        }
        is_sound
    });
    let size = parse::size(&volume.size, at(name, "size"), issues);
    let pool = volume.pool.optional(|pool| Some(pool.clone()));
    let owner = parse::parsed(&volume.owner, "The owner", at(name, "owner"), issues);
    if volume.read_only == Given::Known(true) {
        issues.push(Issue::new(
            at(name, "read_only"),
            "Only a shared volume can be read-only",
            "No other app can write to this volume, so it would stay empty. Set `from_stack`, or remove `read_only`.",
        ));
    }
    if volume.subpath.known().is_some() {
        issues.push(Issue::new(
            at(name, "subpath"),
            "Only a shared volume can have a subpath",
            "Declare the volume in a `homelab_stack` and set `from_stack`, or remove `subpath`.",
        ));
    }
    Some(Volume {
        class: class?,
        pool: pool?,
        path: path?.clone(),
        size: size?,
        owner: owner?,
    })
}

fn at(name: &str, attribute: &'static str) -> Vec<Step> {
    parse::at("volumes", name, attribute)
}

//! Chooses the standby of a unit, and checks that its volumes can be copied.

use domain_fleet::data::DataRecord;
use domain_fleet::observation::{Member, MemberStatus};
use domain_fleet::site::Site;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{DATA_OF, Role, StoredVolume, VolumeCopy};
use domain_spec::image::supports_architecture;
use domain_spec::protection::Standby;

/// Returns the member that gets the copies, or why there is none.
pub fn target(
    site: &Site,
    unit: &Unit,
    standby: &Standby,
    record: &DataRecord,
) -> Result<String, String> {
    let home = site.home(unit);
    let member = |name: &String| {
        site.members
            .iter()
            .find(|member| member.name == *name && member.name != home)
    };
    let is_suitable = |one: &&Member| {
        let source = site.members.iter().find(|member| member.name == home);
        source.is_none_or(|source| supports_architecture(&one.architecture, &source.architecture))
            && site.specs().all(|(spec, seen)| {
                !seen.forbidden.contains(&one.name)
                    && spec
                        .group()
                        .is_none_or(|group| one.groups.iter().any(|one| one == group))
            })
    };
    let last = record.standby.as_ref().map(|state| &state.copy);
    let is_online = |one: &&Member| one.status == MemberStatus::Online;
    let others = site.members.iter().filter(|one| one.name != home);
    let others = others.filter(is_online).filter(is_suitable);
    // Nothing can fail over to an evacuated member, and its user is about to switch it off.
    let is_kept =
        |one: &&Member| one.status != MemberStatus::Evacuated || others.clone().next().is_none();
    let chosen = match &standby.member {
        Some(name) if *name != home => {
            Some(member(name).ok_or_else(|| format!("the cluster has no member {name}"))?)
        }
        // The data has moved to the standby, so the two members swap roles.
        Some(_) => last.and_then(|copy| member(&copy.to).or_else(|| member(&copy.from))),
        None => last
            .and_then(|copy| member(&copy.to))
            .filter(is_suitable)
            .filter(is_kept),
    };
    let load = |name: &String| {
        site.fleet
            .data
            .values()
            .filter_map(|(_, other)| other.standby.as_ref())
            .filter(|state| state.copy.to == *name)
            .count()
    };
    match chosen.or_else(|| others.min_by_key(|one| (!one.schedulable, load(&one.name), &one.name)))
    {
        None => Err("no second member is online that could run it".to_owned()),
        Some(one) if one.status == MemberStatus::Offline => {
            Err(format!("the standby {} is offline", one.name))
        }
        Some(one) if !is_suitable(&one) => Err(format!(
            "the standby {} has another architecture, lacks a device, or is not in an allowed cluster group",
            one.name
        )),
        Some(one) => Ok(one.name.clone()),
    }
}

/// Returns why `volumes` can't be copied.
pub fn check_volumes(site: &Site, unit: &Unit, volumes: &[StoredVolume]) -> Result<(), String> {
    // Copies without a lost volume would displace the last one with its data.
    site.check_complete(unit)?;
    let home = site.home(unit);
    let is_twice = |one: &&StoredVolume| {
        volumes
            .iter()
            .filter(|other| other.name == one.name)
            .count()
            > 1
    };
    if let Some(one) = volumes.iter().find(is_twice) {
        return Err(format!("there are several volumes {}", one.name));
    }
    match volumes.iter().find(|volume| volume.member != home) {
        Some(one) => Err(format!(
            "volume {} is not a local volume of {home}",
            one.name
        )),
        None => Ok(()),
    }
}

/// Whether the unit has copies that don't belong to `set`.
pub fn has_other_sets(site: &Site, set: &VolumeCopy) -> bool {
    site.volumes.iter().any(|volume| {
        volume.config.get(DATA_OF) == Some(&set.owner)
            && Role::Standby.set_of(volume).is_some_and(|id| id != set.id)
    })
}

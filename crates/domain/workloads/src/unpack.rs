//! Decides where Incus unpacks a new image before an exclusive app stops for its upgrade.
//!
//! On btrfs and ZFS, the first instance of an image unpacks it, and later instances are clones. Incus has no request
//! that only unpacks. So a rollout creates and deletes an instance that never runs.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::facts::Facts;
use domain_fleet::observation::{Observation, Status};
use domain_fleet::store::status::AppStatus;
use domain_fleet::volume_copy::is_copy_on_write;
use domain_spec::app::device::devices_of_profiles;
use domain_spec::app::{AppSpec, Strategy};
use domain_spec::service::stable_hash;

use super::render::RenderContext;
use super::render::root::is_root;
use super::rollout::resize::can_keep_workload;

/// Returns the name of the instance that unpacks the images of `app`.
pub fn instance_name(app: &str) -> String {
    format!("homelab-unpack-{:08x}", stable_hash(app))
}

/// Returns the root disk of the app's workloads, if unpacking early shortens the app's outage.
pub fn root_disk<'a>(
    spec: &'a AppSpec,
    render: &'a RenderContext,
    facts: &Facts,
) -> Option<&'a BTreeMap<String, String>> {
    let added = render.root_disk.iter().map(|(_, disk)| disk);
    let mut devices = added
        .chain(spec.workload.devices.values())
        .chain(render.target.profile_devices.values());
    let disk = devices.find(|device| is_root(device))?;
    let pool = facts.pools.get(disk.get("pool")?)?;
    (spec.strategy() == Strategy::StopReplace
        && !spec.keeps_root_disk()
        && is_copy_on_write(&pool.driver))
    .then_some(disk)
}

/// Returns the pool of the root disk that the app or one of its profiles declares. Incus unpacks an image separately in
/// each pool.
pub fn declared_root_pool(spec: &AppSpec, facts: &Facts) -> Option<String> {
    let of_profiles = devices_of_profiles(spec, &facts.profiles);
    let mut devices = spec.workload.devices.values().chain(of_profiles.values());
    devices.find(|device| is_root(device))?.get("pool").cloned()
}

/// Returns the members on which an outdated workload runs. Incus doesn't say whether they have unpacked the image.
pub fn members(spec: &AppSpec, observation: &Observation) -> BTreeSet<Option<String>> {
    let hash = spec.hash();
    let outdated = observation.workloads.iter().filter(|one| {
        one.status == Status::Running && !can_keep_workload(spec, &hash, observation, one)
    });
    outdated.map(|one| one.member.clone()).collect()
}

/// Whether `error` and the last error in `before` both say that Incus can't unpack the image. Ignores full-disk errors.
pub fn is_damaged(error: &str, before: Option<&AppStatus>) -> bool {
    let is_damage = |text: &str| {
        (text.contains("Unpack failed") || text.contains("Unsupported compression"))
            && !(text.contains("No space left") || text.contains("quota exceeded"))
    };
    let before = before.and_then(|status| status.last_error.as_deref());
    is_damage(error) && before.is_some_and(is_damage)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_two_failures_to_unpack_discard_an_image() {
        let (damage, full) = (
            "Unpack failed: unexpected end of file",
            "Unpack failed: No space left on device",
        );
        for (before, error, expected) in [
            (Some(damage), damage, true),
            (None, damage, false),
            (Some("it ended by itself"), damage, false),
            (Some(full), damage, false),
            (Some(damage), full, false),
        ] {
            let status =
                AppStatus::new(1, "degraded", before, domain_spec::value::moment::Moment(0));
            assert_eq!(
                is_damaged(error, Some(&status)),
                expected,
                "{before:?}, then {error}"
            );
        }
    }
}

//! Plan-time checks of the data protection (snapshots, standby copies and backups) that need facts from the cluster.
//! Also warns about data that nothing protects.

use std::collections::BTreeSet;

use domain_fleet::facts::Facts;
use domain_fleet::unit::Unit;
use domain_fleet::volume_config::POOL_REFQUOTA;
use domain_spec::app::{AppSpec, Extension};
use domain_spec::protection::Protection;
use domain_spec::value::issue::{Issue, attribute};
use domain_workloads::rollout::relocation::ties;

/// Refuses protection settings that can't work on this cluster. `members` are the names of the cluster's members.
pub fn check(protection: &Protection, members: &BTreeSet<String>, facts: &Facts) -> Vec<Issue> {
    let mut issues = Vec::new();
    if let Some(standby) = &protection.standby {
        if members.len() < 2 {
            issues.push(Issue::new(
                attribute("standby"),
                "The standby needs a second member",
                "Add a member to the cluster first, or use `backup` instead.",
            ));
        } else if let Some(member) = standby
            .member
            .as_ref()
            .filter(|member| !members.contains(*member))
        {
            let names = Vec::from_iter(members.iter().map(String::as_str)).join(", ");
            issues.push(Issue::new(
                attribute("standby"),
                format!("The member {member} does not exist"),
                format!("The members are {names}. Choose one of them."),
            ));
        }
    }
    let needed = Extension::OCI_PROCESS;
    if protection.backup.is_some() && !facts.server.extensions.contains(needed.name) {
        let detail = format!(
            "restic runs in an OCI container, which needs Incus {} or later. The server runs {}.",
            needed.since, facts.server.version
        );
        issues.push(Issue::new(
            attribute("backup"),
            "This version of Incus can't make backups",
            detail,
        ));
    }
    let has_share = protection
        .backup
        .as_ref()
        .is_some_and(|backup| backup.nas.is_some());
    if has_share && facts.forbids_low_level() {
        let project = &facts.project;
        issues.push(Issue::new(
            attribute("backup"),
            format!("The project {project:?} forbids raw.lxc"),
            format!("A backup needs `raw.lxc` to mount its share. Run `incus project set {project} restricted.containers.lowlevel=allow`."),
        ));
    }
    issues
}

/// Warns about the `pools` in which a snapshot is a full copy.
pub fn slow_pools<'a>(
    unit: &Unit,
    protection: &Protection,
    pools: impl IntoIterator<Item = &'a str>,
    facts: &Facts,
) -> Option<Issue> {
    let is_slow = |name: &&str| {
        facts
            .pools
            .get(*name)
            .is_some_and(|pool| pool.driver == "dir")
    };
    let pool = pools
        .into_iter()
        .find(is_slow)
        .filter(|_| protection.is_active())?;
    Some(Issue::new(
        attribute("volumes"),
        format!("Each snapshot pauses {unit} for a full copy of its data"),
        format!(
            "The pool {pool} has the driver dir. Each kept snapshot also takes as much space as the data. A ZFS or btrfs pool needs neither."
        ),
    ))
}

/// Warns if one of `pools` is a ZFS pool for which Incus reports too low a disk usage.
pub fn wrong_usage<'a>(pools: impl IntoIterator<Item = &'a str>, facts: &Facts) -> Option<Issue> {
    let lacks_key = |name: &&str| {
        facts
            .pools
            .get(*name)
            .is_some_and(|pool| pool.driver == "zfs" && !pool.has_refquota)
    };
    let pool = pools.into_iter().find(lacks_key)?;
    Some(Issue::new(
        attribute("volumes"),
        format!("Incus reports a moved or restored volume in the pool {pool} as nearly empty"),
        format!(
            "A move or a copy may then accept a member that is too full. Run `incus storage set {pool} {POOL_REFQUOTA}=true`, unless the plan of a `homelab_cluster_member` sets that key."
        ),
    ))
}

/// Warns about the data of an app that the copies and backups of its unit leave out.
pub fn uncovered(spec: &AppSpec, protection: &Protection) -> Option<Issue> {
    let folders = spec
        .mounts
        .values()
        .filter(|mount| !mount.read_only)
        .map(|mount| format!("the folder {}", mount.source));
    let is_disk = |device: &std::collections::BTreeMap<String, String>| {
        let text = |key: &str| device.get(key).map_or("", String::as_str);
        text("type") == "disk"
            && !["", "tmpfs:", "cloud-init:config", "agent:config"].contains(&text("source"))
    };
    let disks = spec
        .workload
        .devices
        .iter()
        .filter(|(_, device)| is_disk(device))
        .map(|(name, _)| format!("the disk {name}"));
    let places: Vec<String> = folders
        .chain(disks)
        .chain((!spec.keeps_root_disk()).then(|| "the root disk".to_owned()))
        .collect();
    let covered = if spec.keeps_root_disk() {
        "the root disk and `volumes`"
    } else {
        "`volumes`"
    };
    let mut detail = format!("Snapshots, copies and backups cover only {covered}.");
    if !places.is_empty() {
        detail += &format!(" They leave out {}.", places.join(", "));
    }
    let tie = ties(spec)
        .into_iter()
        .next()
        .filter(|_| protection.standby.is_some());
    // The root disk of an OCI container holds no data, so that alone needs no warning.
    if (places.is_empty() || spec.image.is_oci() && places.len() == 1) && tie.is_none() {
        return None;
    }
    if let Some(tie) = tie {
        detail += &format!(
            " The app can't fail over while it uses {tie}. Set `same_everywhere = true` on a folder that all members share."
        );
    }
    protection.is_active().then(|| {
        Issue::new(
            attribute("volumes"),
            format!("Only the volumes of app {} are protected", spec.name),
            detail,
        )
    })
}

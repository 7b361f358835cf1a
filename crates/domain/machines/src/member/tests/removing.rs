//! Tests the steps of a removal and the conditions that block it.

use domain_fleet::member::{MemberSpec, OnDestroy};
use domain_fleet::root_disk::carrier;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::StoredVolume;

use crate::member::fixtures::*;
use crate::member::history::History;
use crate::member::observation::*;
use crate::member::removal::{Removal, removal};

pub(super) const NOTHING: OnDestroy = OnDestroy {
    evacuate: false,
    force: false,
};
const EVACUATE: OnDestroy = OnDestroy {
    evacuate: true,
    force: false,
};
pub(super) const FORCE: OnDestroy = OnDestroy {
    evacuate: false,
    force: true,
};
pub(super) const BOTH: OnDestroy = OnDestroy {
    evacuate: true,
    force: true,
};

pub(super) fn removal_text(
    spec: &MemberSpec,
    observation: &Observation,
    applied: OnDestroy,
) -> String {
    removal_text_with(spec, observation, applied, &History::default())
}

pub(super) fn removal_text_with(
    spec: &MemberSpec,
    observation: &Observation,
    applied: OnDestroy,
    history: &History,
) -> String {
    match removal(spec, observation, applied, history) {
        Removal::Wait(waiting) => format!("wait: {waiting}"),
        Removal::Do(step) => format!("do: {step}"),
        Removal::Refuse(refusal) => format!("refuse: {refusal}"),
        Removal::Gone { warnings } => {
            let warnings: Vec<String> = warnings.iter().map(ToString::to_string).collect();
            format!("gone{}", warnings.join("; "))
        }
    }
}

/// Asserts that the [`removal_text`] of member `b` starts with `expected`.
#[track_caller]
pub(super) fn check(observation: Observation, applied: OnDestroy, expected: &str) {
    let said = removal_text(&spec(), &observation, applied);
    assert!(said.starts_with(expected), "{said}");
}

/// Returns a cluster of three fully configured members.
pub(super) fn three() -> Observation {
    Observation {
        cluster: Some(cluster_of(&["a", "b", "c"])),
        candidate: open(joined()),
    }
}

pub(super) fn b(change: impl FnOnce(&mut Member)) -> Observation {
    changed(three(), |cluster| change(&mut cluster.members[1]))
}

/// Adds a custom volume on member `b`.
fn with_volume(observation: Observation, pool: &str, project: &str, name: &str) -> Observation {
    let volume = Volume {
        pool: pool.to_owned(),
        project: project.to_owned(),
        name: name.to_owned(),
        member: "b".to_owned(),
    };
    changed(observation, |cluster| cluster.volumes.push(volume))
}

#[test]
fn daemon_volumes_are_unset_and_deleted_before_the_member() {
    let unset = "do: set storage.backups_volume, storage.images_volume, storage.logs_volume of b";
    check(three(), NOTHING, unset);
    check(
        b(unset_storage_keys),
        NOTHING,
        "do: delete volume local/backups of b",
    );

    let busy = |volume: &str| {
        b(|member| {
            unset_storage_keys(member);
            member.busy_volumes = set(&[volume]);
        })
    };
    let only_busy_logs = changed(busy("logs"), |cluster| {
        let volumes = &mut cluster.volumes;
        volumes.retain(|volume| volume.member != "b" || volume.name == "logs");
    });
    let in_use = "refuse: its daemon still uses the custom volumes local/logs: restart Incus on it";
    check(only_busy_logs.clone(), NOTHING, in_use);
    check(only_busy_logs, FORCE, "do: remove b by force");
    let next = removal_text(&spec(), &busy("backups"), NOTHING);
    assert_eq!(next, "do: delete volume local/images of b");

    let empty = no_volumes(three());
    assert_eq!(removal_text(&spec(), &empty, BOTH), "do: remove b");
    check(empty, NOTHING, "do: remove b");
}

/// A removal that could lose data is refused, unless an earlier apply has set `on_destroy.force`.
#[test]
fn possible_data_loss_blocks_the_removal() {
    let hosts = |status| {
        b(|member| {
            member.instances = set(&["db", "web"]);
            member.status = status;
        })
    };

    let hosted = "refuse: it hosts db, web: move or delete them, or apply on_destroy = { evacuate = true } first";
    check(hosts(Status::Online), NOTHING, hosted);
    check(hosts(Status::Online), EVACUATE, "do: evacuate b");
    check(hosts(Status::Online), BOTH, "do: evacuate b");
    check(hosts(Status::Online), FORCE, "do: remove b by force");
    let unmoved = "refuse: it was evacuated, and db, web could not be moved";
    check(hosts(Status::Evacuated), EVACUATE, unmoved);
    check(hosts(Status::Evacuated), BOTH, "do: remove b by force");
    let evacuating = "wait: the member is being evacuated";
    check(hosts(Status::Evacuating), BOTH, evacuating);

    let holds = |pool, project, name| with_volume(three(), pool, project, name);
    let refused = |volumes: &str| format!("refuse: it has the custom volumes {volumes}:");
    let data = refused("local/data");
    check(holds("local", "default", "data"), EVACUATE, &data);
    let with_instances = with_volume(hosts(Status::Online), "local", "default", "data");
    check(with_instances.clone(), EVACUATE, &data);
    check(with_instances, BOTH, "do: evacuate b");
    let tank_data = holds("tank", "default", "data");
    check(tank_data, FORCE, "do: remove b by force");

    // IncusOS's own volume `logs` is in the pool `local` of the default project. Any other `logs` is user data.
    let in_other_project = holds("local", "web", "logs");
    check(in_other_project, NOTHING, &refused("local/logs"));
    let in_other_pool = holds("tank", "default", "logs");
    check(in_other_pool, NOTHING, &refused("tank/logs"));
    let on_linux = b(|member| server_of(member).incusos = false);
    let all = refused("local/backups, local/images, local/logs");
    check(on_linux, NOTHING, &all);

    let sole_image = no_volumes(b(|member| member.sole_images = set(&["f00"])));
    let only_copy = "refuse: it has the only copy of the images f00:";
    check(sole_image.clone(), NOTHING, only_copy);
    check(sole_image, FORCE, "do: remove b by force");
}

/// Per-node workloads are deleted just before the member. Other instances still block the removal.
#[test]
fn per_node_workloads_do_not_block_the_removal() {
    let with = |status, others: &[&str]| {
        no_volumes(b(|member| {
            member.workloads = set(&["agent-b-g0", "logs-b-g3"]);
            member.instances = set(others);
            member.status = status;
        }))
    };
    let with_volumes = b(|member| member.workloads = set(&["agent-b-g0"]));
    check(with_volumes, NOTHING, "do: set storage.backups_volume");
    let delete = "do: delete workload agent-b-g0 of b";
    check(with(Status::Online, &[]), NOTHING, delete);
    check(with(Status::Evacuated, &[]), EVACUATE, delete);
    check(with(Status::Offline, &[]), FORCE, "do: remove b by force");
    let with_db = with(Status::Online, &["db"]);
    check(with_db.clone(), NOTHING, "refuse: it hosts db: move");
    check(with_db, EVACUATE, "do: evacuate b");
}

#[test]
fn the_primary_and_the_last_member_stay() {
    let primary = |name: &str| changed(three(), |cluster| cluster.primary = Some(name.to_owned()));
    let alone = || Observation {
        cluster: Some(cluster_of(&["b"])),
        candidate: open(joined()),
    };
    check(primary("b"), BOTH, "refuse: the acting agent runs on it");
    check(primary("a"), NOTHING, "do: set storage");
    let last = "goneb is the last member, and Incus cannot remove the last member";
    check(alone(), BOTH, last);
    let last_and_primary = changed(alone(), |cluster| cluster.primary = Some("b".to_owned()));
    check(last_and_primary, NOTHING, "goneb is the last member");
    let no_cluster = Observation {
        cluster: None,
        ..three()
    };
    check(no_cluster, BOTH, "wait: no member of the cluster answers");
}

#[test]
fn a_dead_member_is_removed_only_on_demand_and_with_enough_voters_left() {
    let dead = || b(|member| member.status = Status::Offline);
    let needs_force =
        "refuse: it does not answer: start it, or apply on_destroy = { force = true }";
    check(dead(), EVACUATE, needs_force);
    check(dead(), FORCE, "do: remove b by force");
    let with_instance = changed(dead(), |cluster| {
        cluster.members[1].instances = set(&["web"])
    });
    check(with_instance, FORCE, "do: remove b by force");

    let two_dead = changed(dead(), |cluster| {
        cluster.members[0].status = Status::Offline
    });
    let no_quorum = "refuse: without it the cluster would lose its quorum";
    check(two_dead.clone(), FORCE, no_quorum);
    let no_voter = changed(two_dead, |cluster| cluster.members[1].votes = false);
    check(no_voter, FORCE, "do: remove b by force");

    let not_offline_yet = b(|member| member.server = None);
    let unreachable = "wait: the member does not answer the others";
    check(not_offline_yet, BOTH, unreachable);
    let outdated = b(|member| member.status = Status::Blocked);
    check(outdated.clone(), NOTHING, "do: set storage.backups_volume");
    let also_unreachable = changed(outdated, |cluster| cluster.members[1].server = None);
    check(also_unreachable, NOTHING, "refuse: it does not answer");
}

#[test]
fn spare_copies_go_last_and_other_copies_block_the_removal() {
    const NAME: &str = "homelab.standby.7.0";
    let db = || Unit::App("db".to_owned());
    let with_copy = |observation, is_spare, change: fn(&mut Member)| {
        let observation = with_volume(observation, "local", "default", NAME);
        let snapshot = format!("{NAME}/homelab-standby-7");
        let observation = with_volume(observation, "local", "default", &snapshot);
        changed(observation, |cluster| {
            let volume = StoredVolume {
                name: NAME.to_owned(),
                config: [(carrier::INSTANCE.to_owned(), "carrier".to_owned())].into(),
                ..StoredVolume::default()
            };
            cluster.members[1].copies.push(StandbyCopy {
                unit: db(),
                volume,
                is_spare,
            });
            change(&mut cluster.members[1]);
        })
    };
    let empty = |is_spare, change| with_copy(no_volumes(three()), is_spare, change);
    let delete = "do: delete the copies homelab.standby.7.0 of b";
    let refuse = "refuse: it has the custom volumes local/homelab.standby.7.0";

    check(empty(true, |_| {}), NOTHING, delete);
    check(empty(true, |_| {}), FORCE, delete);
    check(empty(false, |_| {}), EVACUATE, refuse);
    check(with_copy(three(), true, |_| {}), NOTHING, "do: set storage");
    let root_disk = empty(true, |member| member.instances = set(&["carrier"]));
    check(root_disk, NOTHING, delete);
    let other = empty(true, |member| member.instances = set(&["carrier", "web"]));
    check(other, NOTHING, "refuse: it hosts web:");
    let receiving = empty(true, |member| {
        member.receives = Some(member.copies[0].unit.clone());
    });
    check(receiving, NOTHING, "wait: the agent is copying app db");
    // After a move to the standby, the old copy is beside the live volume.
    let beside = empty(false, |member| {
        let unit = member.copies[0].unit.clone();
        member.movable.insert(unit, set(&["db-data"]));
    });
    check(beside.clone(), EVACUATE, "do: move app db off b");
    check(beside, NOTHING, refuse);
}

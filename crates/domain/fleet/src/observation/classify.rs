//! Builds the [`Observation`] of one app from the instance list. Config keys decide which app owns an instance. An
//! instance that is listed without config counts as unknown, not as foreign.

use std::collections::{BTreeMap, BTreeSet};

use domain_spec::app::agent::VERSION_KEY;
use domain_spec::app::device::is_true;
use domain_spec::app::keys::{PROTECTION, SHUTDOWN_TIMEOUT};
use domain_spec::app::oci::Container;
use domain_spec::app::place::Place;
use domain_spec::app::reload::ObservedFiles;
use domain_spec::app::{key, workload_name};

use super::{
    Dispute, LAST_POWER, ListedInstance, Member, MemberStatus, Observation, Power, Status, UUID,
    Workload,
};
use crate::observation::edits::Editor;
use crate::observation::marks::{self, ANNOUNCED};
use crate::root_disk::kept::KeptWorkload;
use crate::store::rollout_record::{RolloutRecord, WorkloadRecord};

pub(super) fn of_app(
    app: &str,
    seen: &[&ListedInstance],
    members: &[Member],
    rollout_record: &RolloutRecord,
) -> Observation {
    let mut observation = Observation {
        members: members.to_vec(),
        ..Observation::default()
    };
    let mut recorded = rollout_record.index_by_name();
    // A failover has replaced these workloads. Ignore them until their member answers and they can be deleted.
    recorded.retain(|name, _| !rollout_record.abandoned.contains(*name));
    for instance in seen {
        if instance
            .config
            .as_ref()
            .and_then(|config| config.get(key::RESCUE_OF))
            .is_some_and(|of| of == app)
        {
            observation.rescues.insert(instance.name.clone());
            observation.editors.extend(Editor::of_rescue(instance));
            continue;
        }
        match workload(app, instance, members, &recorded) {
            InstanceOwner::Ours(mut workload) => {
                // A workload that is frozen for a snapshot counts as running, so that no address moves and no health
                // check fails.
                if workload.status == Status::Other
                    && rollout_record.frozen.contains(&workload.name)
                {
                    workload.status = Status::Running;
                }
                let value = |key: &str| instance.config.as_ref()?.get(key);
                let stored = rollout_record.workload_record(&workload.place, workload.generation);
                if let Err(dispute) = check_identity(&workload.name, value(UUID), stored) {
                    if dispute.is_some()
                        || originality(app, &workload, rollout_record, &BTreeSet::new()).named
                    {
                        observation
                            .copied
                            .extend(stored.map(|stored| stored.name.clone()));
                    }
                    observation.disputes.extend(dispute);
                    observation
                        .foreign
                        .insert(workload.name, Some(app.to_owned()));
                    continue;
                }
                if let Some(uuid) = value(UUID) {
                    observation
                        .uuids
                        .insert(workload.name.clone(), uuid.clone());
                }
                let image = value(super::BASE_IMAGE).cloned();
                observation
                    .base_images
                    .extend(image.map(|image| (workload.name.clone(), image)));
                if workload.ever_started
                    && workload.status == Status::Running
                    && value(key::READY) == Some(&workload.started_at)
                {
                    observation.ready.insert(workload.name.clone());
                }
                if let Some(version) = value(VERSION_KEY) {
                    observation
                        .agent_versions
                        .insert(workload.name.clone(), version.clone());
                }
                let announced = value(ANNOUNCED)
                    .into_iter()
                    .flat_map(|list| list.split(' '));
                observation.announced.extend(
                    announced.filter_map(|text| Some((workload.name.clone(), text.parse().ok()?))),
                );
                let timeout = value(SHUTDOWN_TIMEOUT).and_then(|text| text.parse().ok());
                observation
                    .shutdown_timeouts
                    .extend(timeout.map(|seconds| (workload.name.clone(), seconds)));
                let container = instance
                    .config
                    .as_ref()
                    .and_then(|config| Container::of(config, &instance.started_at));
                if container.is_some() || value(super::IMAGE_TYPE).is_some_and(|kind| kind == "oci")
                {
                    observation.from_oci_image.insert(workload.name.clone());
                }
                observation
                    .containers
                    .extend(container.map(|container| (workload.name.clone(), container)));
                let files = instance.config.as_ref().and_then(ObservedFiles::of);
                observation
                    .files
                    .extend(files.map(|files| (workload.name.clone(), files)));
                let segment = value(domain_spec::logs::KEY)
                    .filter(|name| domain_spec::logs::generation(name).is_some());
                observation
                    .kept_logs
                    .extend(segment.map(|name| (workload.name.clone(), name.clone())));
                let guarded = instance.config.as_ref().and_then(marks::guarded);
                observation
                    .guarded
                    .extend(guarded.map(|macs| (workload.name.clone(), macs)));
                let is_started_by_agent = value(crate::observation::marks::AUTOSTART_KEY).is_some();
                if is_started_by_agent {
                    observation.started_by_agent.insert(workload.name.clone());
                }
                if workload.status == Status::Stopped
                    && value(LAST_POWER).is_some_and(|power| power == "RUNNING")
                    && (is_started_by_agent
                        || value("boot.autostart")
                            .is_none_or(|text| is_true(text) || text == "last-state"))
                {
                    observation.missed_autostart.insert(workload.name.clone());
                }
                if value("boot.autostart").is_some_and(|text| is_true(text)) {
                    observation.always_autostart.insert(workload.name.clone());
                }
                if let Some(origin) = instance
                    .config
                    .as_ref()
                    .and_then(|config| config.get(super::moves::ORIGIN))
                {
                    observation
                        .evacuated
                        .insert(workload.name.clone(), origin.clone());
                }
                if let Some(kept) = instance.config.as_ref().and_then(KeptWorkload::of) {
                    observation.kept.insert(workload.name.clone(), kept);
                } else if is_protected(instance) {
                    observation.protected.insert(workload.name.clone());
                }
                if instance.ephemeral {
                    observation.ephemeral.insert(workload.name.clone());
                }
                observation.workloads.push(workload);
            }
            InstanceOwner::Unclear => {
                observation.unclear.insert(instance.name.clone());
            }
            // Keep a foreign instance only if a workload could need its name, so that observations stay small.
            InstanceOwner::Foreign(owner) if may_collide(app, &instance.name) => {
                let owner = owner.map(str::to_owned);
                observation.foreign.insert(instance.name.clone(), owner);
            }
            InstanceOwner::Foreign(_) => {}
        }
    }
    observation
        .workloads
        .sort_by(|one, other| (&one.place, one.generation).cmp(&(&other.place, other.generation)));
    let adopted = adopted(seen);
    separate_copies(app, &mut observation, rollout_record, &adopted);
    observation.adopted = adopted.into_iter().map(str::to_owned).collect();
    observation
}

/// Compares an instance's name and uuid with the `stored` workload of the same place and generation. Returns
/// `Err(None)` if both differ: the instance is a copy. Without a uuid to compare, returns `Ok`.
fn check_identity(
    name: &str,
    uuid: Option<&String>,
    stored: Option<&WorkloadRecord>,
) -> Result<(), Option<Dispute>> {
    let Some((stored, recorded, uuid)) =
        stored.and_then(|stored| Some((stored, stored.uuid.as_ref()?, uuid?)))
    else {
        return Ok(());
    };
    let dispute = match (stored.name == name, recorded == uuid) {
        (true, true) => return Ok(()),
        (false, false) => return Err(None),
        // A delayed request has recreated a workload that is due for deletion. Accept it, so the rollout deletes it.
        (true, false) if stored.pending_delete => return Ok(()),
        (true, false) => Dispute::Replaced {
            name: name.to_owned(),
            uuid: recorded.clone(),
        },
        (false, true) => Dispute::Renamed {
            name: name.to_owned(),
            recorded: stored.name.clone(),
        },
    };
    Err(Some(dispute))
}

fn is_protected(instance: &ListedInstance) -> bool {
    let config = instance.config.as_ref();
    let setting = config.and_then(|config| config.get(PROTECTION));
    setting.is_some_and(|text| is_true(text))
}

/// Moves manual copies from `workloads` to `foreign`. Config keys can't identify a copy, because Incus copies them too.
/// An instance stays a workload only if the rollout record lists it or it has an expected name, such as `web-g0`. At
/// most one workload stays for each pair of place and generation.
fn separate_copies(
    app: &str,
    observation: &mut Observation,
    rollout_record: &RolloutRecord,
    adopted: &BTreeSet<&str>,
) {
    let mut workloads: Vec<Workload> = Vec::with_capacity(observation.workloads.len());
    let rank = |one: &Workload| originality(app, one, rollout_record, adopted);
    for workload in core::mem::take(&mut observation.workloads) {
        let place = |one: &Workload| (one.place.clone(), one.generation);
        let copy = match workloads.last_mut() {
            _ if rank(&workload) == Originality::default() => workload,
            Some(last) if place(last) == place(&workload) => {
                if rank(&workload) > rank(last) {
                    core::mem::replace(last, workload)
                } else {
                    workload
                }
            }
            _ => {
                workloads.push(workload);
                continue;
            }
        };
        observation.foreign.insert(copy.name, Some(app.to_owned()));
    }
    observation.workloads = workloads;
}

/// The evidence that an instance is the original and not a copy. Fields are compared in order, strongest first.
#[derive(Default, PartialEq, PartialOrd)]
struct Originality {
    /// The rollout record lists its name.
    recorded: bool,
    /// The instance has a generated name such as `web-g0`, or still has the name under which it was adopted.
    named: bool,
}

fn originality(
    app: &str,
    workload: &Workload,
    rollout_record: &RolloutRecord,
    adopted: &BTreeSet<&str>,
) -> Originality {
    let (place, generation) = (&workload.place, workload.generation);
    let recorded = rollout_record.workload_record(place, generation);
    let names = [
        workload_name(app, None, generation),
        workload_name(app, Some(&place.key()), generation),
    ];
    Originality {
        recorded: recorded.is_some_and(|stored| stored.name == workload.name),
        named: names.contains(&workload.name) || adopted.contains(workload.name.as_str()),
    }
}

/// Returns the adopted instances that still have the name under which they were adopted. A copy has another name.
fn adopted<'a>(seen: &[&'a ListedInstance]) -> BTreeSet<&'a str> {
    let is_adopted = |instance: &&ListedInstance| {
        let config = instance.config.as_ref();
        config.and_then(|config| config.get(key::ADOPTED)) == Some(&instance.name)
    };
    let adopted = seen.iter().copied().filter(is_adopted);
    adopted.map(|instance| instance.name.as_str()).collect()
}

/// Reads the place from the config of a workload or volume. Returns the first place if the config names none.
pub fn place(config: &BTreeMap<String, String>) -> Place {
    if let Some(machine) = config.get(key::NODE).filter(|name| !name.is_empty()) {
        return Place::Machine(machine.clone());
    }
    let ordinal = config.get(key::MEMBER).and_then(|text| text.parse().ok());
    ordinal.map_or(Place::FIRST, Place::Ordinal)
}

/// Whether a workload of `app` could need this name.
fn may_collide(app: &str, name: &str) -> bool {
    name.strip_prefix(app)
        .is_some_and(|rest| rest.starts_with('-'))
}

#[expect(
    clippy::large_enum_variant,
    reason = "a return value that is never stored"
)]
enum InstanceOwner<'a> {
    Ours(Workload),
    Unclear,
    Foreign(Option<&'a str>),
}

fn workload<'a>(
    app: &str,
    instance: &'a ListedInstance,
    members: &[Member],
    recorded: &BTreeMap<&str, (&Place, &WorkloadRecord)>,
) -> InstanceOwner<'a> {
    let member = members
        .iter()
        .find(|member| Some(&member.name) == instance.member.as_ref());
    let Some(config) = &instance.config else {
        let Some((place, stored)) = recorded.get(instance.name.as_str()) else {
            return InstanceOwner::Unclear;
        };
        return InstanceOwner::Ours(Workload {
            name: instance.name.clone(),
            place: (*place).clone(),
            generation: stored.generation,
            member: instance.member.clone(),
            image: String::new(),
            spec: String::new(),
            status: match member.map(|member| member.status) {
                Some(MemberStatus::Offline) => Status::Lost,
                Some(MemberStatus::Online | MemberStatus::Evacuated | MemberStatus::Other)
                | None => Status::Unknown,
            },
            healthy_since: None,
            started_at: String::new(),
            restarted: false,
            ever_started: true,
            released: false,
            unsized_spec: String::new(),
            description: String::new(),
        });
    };
    let owner = config.get(key::APP).map(String::as_str);
    if owner != Some(app) {
        return InstanceOwner::Foreign(owner);
    }
    let number = |name: &str| config.get(name).and_then(|text| text.parse().ok());
    let text = |name: &str| config.get(name).cloned().unwrap_or_default();
    InstanceOwner::Ours(Workload {
        name: instance.name.clone(),
        place: place(config),
        generation: number(key::GENERATION).unwrap_or(0),
        member: instance.member.clone(),
        image: text(key::IMAGE),
        spec: text(key::SPEC),
        unsized_spec: text(key::UNSIZED_SPEC),
        status: live_status(instance, member),
        healthy_since: instance.healthy_since,
        started_at: instance.started_at.clone(),
        restarted: config
            .get(key::HEALTHY_START)
            .is_some_and(|start| *start != instance.started_at),
        ever_started: instance.ever_started,
        released: !text(key::RELEASED).is_empty(),
        description: instance.description.clone(),
    })
}

/// A stopped instance on an evacuated member counts as `Evacuated`. It can't be started there, and starting it during
/// the restore would make the restore fail.
fn live_status(instance: &ListedInstance, member: Option<&Member>) -> Status {
    let waits = member.is_some_and(|member| member.status == MemberStatus::Evacuated);
    match instance.power {
        Power::Running => Status::Running,
        Power::Moving => Status::Moving,
        Power::Stopped if waits => Status::Evacuated,
        Power::Stopped => Status::Stopped,
        Power::Failed => Status::Failed,
        Power::Other => Status::Other,
    }
}

//! Adopts existing Incus instances as the first generation of an app.
//! An import only names the instances. The first apply publishes them in [`AppSpec::adopts`], records them, and writes
//! the app's config keys on them. Adoption never creates, starts or stops an instance.

mod id;
mod inherited;
mod refusal;

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::observation::{ListedInstance, Observation, Power, Status, Workload};
use domain_fleet::store::entry::Entry;
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_spec::app::place::Place;
use domain_spec::app::{AppSpec, Replicas, key};
use domain_spec::image::ImageReference;
use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

pub use id::{Id, parse};
pub use inherited::inherited_instances;
pub use refusal::Refusal;

/// An instance that can be adopted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdoptableInstance {
    pub name: String,
    /// The instance's cluster member; `None` on a standalone server.
    pub member: Option<String>,
    /// The fingerprint of the instance's image; empty if the instance was created without an image.
    pub base_image: String,
    /// The generation that the tool homelab-ops recorded on the instance, or else 0. Continuing that count keeps the
    /// next generation's name from colliding with this instance's.
    #[serde(default)]
    pub generation: u64,
    pub description: String,
}

/// The config keys to write on one adopted instance. A key with an empty value is removed from the instance.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyUpdate {
    pub name: String,
    pub keys: BTreeMap<String, String>,
    /// The instance's existing description, which adoption preserves.
    pub description: String,
    /// Backdated by `min_healthy_time`, so that an instance that already serves skips the health trial.
    pub healthy_since: Moment,
}

/// The writes that the first apply makes before the rollout begins.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Adoption {
    /// The rollout record that lists the adopted instances as workloads. The caller must store it before `stamps`.
    pub rollout_record: RolloutRecord,
    /// The config keys to write on each instance.
    pub stamps: Vec<KeyUpdate>,
}

/// Returns the instances that the next apply adopts. These are the `imported` instances, unless an interrupted first
/// apply has already stored its list in [`AppSpec::adopts`].
pub fn pending(entry: Option<&Entry>, owner: Option<&str>, imported: Vec<String>) -> Vec<String> {
    match entry.filter(|entry| owner == Some(&entry.owner)) {
        None => imported,
        Some(entry) if entry.created.is_some() => Vec::new(),
        Some(entry) => {
            let published = entry.spec.iter();
            published.flat_map(|spec| spec.adopts.clone()).collect()
        }
    }
}

/// Finds the instances in `names`, and checks that `app` can adopt them.
///
/// Also accepts instances that homelab-ops created for `app`, and those on which an interrupted adoption has already
/// written the app's config keys.
///
/// # Errors
/// Returns a refusal for each instance that can't be adopted.
pub fn find_adoptable(
    app: &str,
    names: &[String],
    seen: &[ListedInstance],
) -> Result<Vec<AdoptableInstance>, Vec<Refusal>> {
    let mut refused = Vec::new();
    let mut found = Vec::new();
    let mut before = BTreeSet::new();
    for name in names {
        if !before.insert(name) {
            refused.push(Refusal::Duplicate { name: name.clone() });
            continue;
        }
        match check_instance(app, name, seen) {
            Ok(instance) => found.push(instance),
            Err(refusal) => refused.push(refusal),
        }
    }
    if refused.is_empty() {
        Ok(found)
    } else {
        Err(refused)
    }
}

fn check_instance(
    app: &str,
    name: &str,
    seen: &[ListedInstance],
) -> Result<AdoptableInstance, Refusal> {
    let name = name.to_owned();
    let Some(instance) = seen.iter().find(|instance| instance.name == name) else {
        return Err(Refusal::Missing { name });
    };
    let member = instance.member.clone();
    let Some(config) = &instance.config else {
        return Err(Refusal::MemberUnreachable { name, member });
    };
    let text = |key: &str| config.get(key).cloned().unwrap_or_default();
    let (owner, adopted_as) = (text(key::APP), text(key::ADOPTED));
    let is_free = owner.is_empty()
        || (owner == app && adopted_as == name)
        || inherited::is_inherited(app, config);
    if !is_free {
        let generation = text(key::GENERATION);
        return Err(Refusal::HasKeys {
            name,
            app: owner,
            generation,
        });
    }
    if instance.power != Power::Running {
        return Err(Refusal::NotRunning { name });
    }
    if instance.ephemeral {
        return Err(Refusal::Ephemeral { name });
    }
    Ok(AdoptableInstance {
        base_image: text(domain_fleet::observation::BASE_IMAGE),
        generation: text(key::GENERATION).parse::<u32>().map_or(0, u64::from),
        description: instance.description.clone(),
        name,
        member,
    })
}

/// Assigns a place to each instance: an ordinal in import order, or the instance's machine for a per-node app.
///
/// # Errors
/// If there are more instances than replicas, two share a machine, or one doesn't have the declared image fingerprint.
pub fn assign_places(
    spec: &AppSpec,
    found: &[AdoptableInstance],
    machine: Option<&str>,
) -> Result<Vec<Place>, Vec<Refusal>> {
    let mut refused = Vec::new();
    if let Replicas::Count(count) = spec.replicas
        && found.len() > usize::try_from(count).unwrap_or(usize::MAX)
    {
        let surplus = found
            .iter()
            .skip(usize::try_from(count).unwrap_or(usize::MAX));
        refused.push(Refusal::TooMany {
            replicas: count,
            surplus: surplus.map(|one| one.name.clone()).collect(),
        });
    }
    if let ImageReference::Fingerprint(declared) = &spec.image.reference {
        let other = |one: &&AdoptableInstance| {
            !one.base_image.is_empty() && !one.base_image.starts_with(declared)
        };
        refused.extend(
            found
                .iter()
                .filter(other)
                .map(|one| Refusal::ImageMismatch {
                    name: one.name.clone(),
                    seen: one.base_image.clone(),
                    declared: declared.clone(),
                }),
        );
    }
    let mut taken = BTreeMap::new();
    let mut places = Vec::with_capacity(found.len());
    for (index, one) in found.iter().enumerate() {
        let place = match spec.replicas {
            Replicas::Count(_) => Place::Ordinal(u32::try_from(index).unwrap_or(u32::MAX)),
            Replicas::PerNode => Place::Machine(
                one.member
                    .as_deref()
                    .or(machine)
                    .unwrap_or_default()
                    .to_owned(),
            ),
        };
        if let Some(other) = taken.insert(place.clone(), &one.name) {
            refused.push(Refusal::SameMachine {
                machine: place.key(),
                names: [other.clone(), one.name.clone()],
            });
        }
        places.push(place);
    }
    if refused.is_empty() {
        Ok(places)
    } else {
        Err(refused)
    }
}

/// Returns the writes that make these instances the first generation of `spec`. Fails like [`assign_places`].
///
/// Each instance is labelled with the hash of `spec`, even if its image or config differs. It then counts as up to
/// date, so no rollout replaces it. The writes are safe to repeat after an interruption.
pub fn decide(
    spec: &AppSpec,
    found: &[AdoptableInstance],
    machine: Option<&str>,
    rollout_record: &RolloutRecord,
    now: Moment,
) -> Result<Adoption, Vec<Refusal>> {
    let healthy_since = healthy_since(spec, now);
    let mut adoption = Adoption {
        rollout_record: rollout_record.clone(),
        stamps: Vec::new(),
    };
    adoption.rollout_record.decided.clear();
    for (place, one) in assign_places(spec, found, machine)?.into_iter().zip(found) {
        let workload = workload(spec, one, place, healthy_since);
        adoption.rollout_record.record_workload(&workload);
        adoption
            .rollout_record
            .decided
            .push(plan_line(&workload.place, &one.name));
        let mut keys = spec.workload_keys(&workload.place, one.generation);
        keys.insert(key::ADOPTED.to_owned(), one.name.clone());
        for key in [key::MEMBER, key::NODE] {
            keys.entry(key.to_owned()).or_default();
        }
        adoption.stamps.push(KeyUpdate {
            name: one.name.clone(),
            keys,
            description: one.description.clone(),
            healthy_since,
        });
    }
    Ok(adoption)
}

/// Returns the adoption's `rollout_steps`, and `observation` as it will be afterwards. Fails like [`assign_places`].
pub fn forecast(
    spec: &AppSpec,
    found: &[AdoptableInstance],
    observation: &Observation,
    now: Moment,
) -> Result<(Vec<String>, Observation), Vec<Refusal>> {
    let mut after = observation.clone();
    let mut lines = Vec::new();
    let places = assign_places(spec, found, observation.standalone.as_deref())?;
    for (place, one) in places.into_iter().zip(found) {
        lines.push(plan_line(&place, &one.name));
        after.foreign.remove(&one.name);
        after.adopted.insert(one.name.clone());
        after.workloads.retain(|workload| workload.name != one.name);
        let workload = workload(spec, one, place, healthy_since(spec, now));
        after.workloads.push(workload);
    }
    after
        .workloads
        .sort_by(|one, other| (&one.place, one.generation).cmp(&(&other.place, other.generation)));
    Ok((lines, after))
}

/// Returns the instances as the OpenTofu state shows them before the first apply, numbered in import order.
pub fn imported_workloads(found: &[AdoptableInstance]) -> Vec<Workload> {
    let workload = |(index, one): (usize, &AdoptableInstance)| Workload {
        name: one.name.clone(),
        place: Place::Ordinal(u32::try_from(index).unwrap_or(u32::MAX)),
        generation: one.generation,
        member: one.member.clone(),
        image: String::new(),
        spec: String::new(),
        status: Status::Running,
        healthy_since: None,
        started_at: String::new(),
        restarted: false,
        ever_started: true,
        released: false,
        unsized_spec: String::new(),
        description: String::new(),
    };
    found.iter().enumerate().map(workload).collect()
}

fn plan_line(place: &Place, name: &str) -> String {
    format!("{place}: adopt {name}")
}

fn healthy_since(spec: &AppSpec, now: Moment) -> Moment {
    let proven = i64::try_from(spec.health.min_healthy_time.as_millis()).unwrap_or(i64::MAX);
    Moment(now.0.saturating_sub(proven))
}

fn workload(
    spec: &AppSpec,
    one: &AdoptableInstance,
    place: Place,
    healthy_since: Moment,
) -> Workload {
    Workload {
        name: one.name.clone(),
        place,
        generation: one.generation,
        member: one.member.clone(),
        image: spec.image.reference.as_str().to_owned(),
        spec: spec.hash(),
        status: Status::Running,
        healthy_since: Some(healthy_since),
        started_at: String::new(),
        restarted: false,
        ever_started: true,
        released: false,
        unsized_spec: String::new(),
        description: String::new(),
    }
}

#[cfg(test)]
mod tests;

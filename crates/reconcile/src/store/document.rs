//! Converts between the profiles of the fleet project and domain types. Reading never fails: an unreadable document
//! affects only its own app or member.

mod protection;

use std::collections::BTreeMap;

use domain_fleet::data::DataRecord;
use domain_fleet::job::record::{Output, RunRecord};
use domain_fleet::moves::MoveRecord;
use domain_fleet::store::entry::{
    Applied, Document, Entry, Executor, Kind, ResumeInfo, RevisionName,
};
use domain_fleet::store::failed_output::FailedOutput;
use domain_fleet::store::fence::FenceRecord;
use domain_fleet::store::join::JoinRecord;
use domain_fleet::store::lookup::LookupRecord;
use domain_fleet::store::network_lease::{HolderRecord, LeaseMember};
use domain_fleet::store::notify::NotifyRecord;
use domain_fleet::store::reboot::RebootRecord;
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_fleet::store::sanlock::LeaseRecord;
use domain_fleet::store::shutdown::ShutdownRecord;
use domain_fleet::store::sync::SyncRecord;
use domain_fleet::store::unreadable::Unreadable;
use domain_fleet::store::update::UpdateRecord;
use domain_fleet::store::{Fleet, hold, lead, run, status};
use domain_fleet::unit::Unit;
use domain_spec::agent::receiver::Receiver;
use domain_spec::app::secret::Secrets;
use domain_spec::image::login::Logins;
use domain_spec::value::moment::Moment;
use incus::profile::Profile;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::context::clock;
use crate::error::{Error, StoreError};

const SPEC: &str = "user.homelab-ops.spec";
const OWNER: &str = "user.homelab-ops.owner";
const CREATED: &str = "user.homelab-ops.created";
const APPLIED: &str = "user.homelab-ops.applied";
const EXECUTOR: &str = "user.homelab-ops.executor";
const PROJECT: &str = "user.homelab-ops.project";
const DELETED: &str = "user.homelab-ops.deleted";
const HANDOVER: &str = "user.homelab-ops.handover";
const LOGINS: &str = "user.homelab-ops.logins";
const JOINER_KEY: &str = "user.homelab-ops.joiner-key";
const RECEIVER: &str = "user.homelab-ops.receiver";
const WORK: &str = "user.homelab-ops.work";
const SECRET: &str = "user.homelab-ops.secret";

/// The executor of a stopped app. Earlier releases, which would start it, leave such an entry alone.
const STOPPED: &str = "stopped";

/// The keys of one profile.
pub(super) type Keys = BTreeMap<String, String>;

/// Builds the fleet from the profiles of the fleet `project`.
pub(super) fn fleet(project: &str, profiles: &[Profile]) -> Fleet {
    let mut named: Vec<(RevisionName, &Profile)> = profiles
        .iter()
        .filter_map(|profile| Some((RevisionName::parse(&profile.name)?, profile)))
        .collect();
    named.sort_by(|left, right| right.0.cmp(&left.0));
    let (records, mut named): (Vec<_>, Vec<_>) = named
        .into_iter()
        .partition(|(name, _)| name.kind == Kind::Work);
    // Keep only the highest revision of each entry. Keep all revisions of secrets, because a spec may use an older one.
    named.dedup_by(|(lower, _), (higher, _)| {
        lower.kind != Kind::Secret && (lower.kind, &lower.name) == (higher.kind, &higher.name)
    });
    let mut fleet = Fleet::default();
    let unreadable = |profile: &str, unit, reason| Unreadable {
        project: project.to_owned(),
        profile: profile.to_owned(),
        unit,
        reason,
    };
    // Add the rollout records last, because `add_record` compares each record with the app's revision.
    for (name, profile) in named.into_iter().chain(records) {
        let keys = &profile.config;
        match name.kind {
            Kind::App => {
                let record = fleet.apps.entry(name.name).or_default();
                record.entry = Some(read_entry(name.revision, keys));
            }
            Kind::Member => {
                let entry = read_entry(name.revision, keys);
                fleet.members.insert(name.name, entry);
            }
            Kind::Stack => {
                let entry = read_entry(name.revision, keys);
                fleet.stacks.insert(name.name, entry);
            }
            Kind::Job => {
                let job = fleet.jobs.entry(name.name).or_default();
                job.entry = Some(read_entry(name.revision, keys));
                job.secrets = keys.get(SECRET).and_then(|text| Secrets::from_stored(text));
            }
            Kind::Runs => {
                let job = fleet.jobs.entry(name.name.clone()).or_default();
                match parse(keys, RunRecord::KEY) {
                    Ok(runs) => job.runs = runs,
                    Err(reason) => job.unread = Some(reason),
                }
                fleet
                    .record_numbers
                    .insert((name.kind, name.name), name.revision);
            }
            Kind::Work => {
                let record = fleet.apps.entry(name.name).or_default();
                record.add_record(name.revision, || read(keys, WORK));
            }
            Kind::Move | Kind::Data | Kind::Holder | Kind::Reboot => {
                if let Err(reason) = add_task(&mut fleet, &name, keys) {
                    fleet.unreadable.push(unreadable(
                        &profile.name,
                        Unit::parse(&name.name),
                        reason,
                    ));
                }
                fleet
                    .record_numbers
                    .insert((name.kind, name.name), name.revision);
            }
            Kind::Lead => {
                (fleet.lead, fleet.lead_revision) = (read(keys, lead::KEY), name.revision)
            }
            Kind::Secret => {
                let record = fleet.apps.entry(name.name).or_default();
                let secrets = keys.get(SECRET).and_then(|text| Secrets::from_stored(text));
                record.secrets.insert(name.revision, secrets);
            }
        }
    }
    for Profile { name, config, .. } in profiles {
        if let Some(record) = status::app_of(name).and_then(|app| fleet.apps.get_mut(app)) {
            record.status = read(config, status::KEY);
        } else if let Some(record) =
            FailedOutput::app_of(name).and_then(|app| fleet.apps.get_mut(app))
        {
            record.failed_output = read(config, FailedOutput::KEY);
        } else if let Some(job) = Output::job_of(name).and_then(|job| fleet.jobs.get_mut(job)) {
            job.output = read(config, Output::KEY);
        } else if name == domain_fleet::store::history::PROFILE {
            fleet.history = config
                .keys()
                .filter_map(|key| Some((key.clone(), read(config, key)?)))
                .collect();
        } else if name == NotifyRecord::PROFILE {
            fleet.notifications = read(config, NotifyRecord::KEY);
        } else if name == ShutdownRecord::PROFILE {
            match parse(config, ShutdownRecord::KEY) {
                Ok(shutdown) => fleet.shutdown = Some(shutdown),
                Err(reason) => fleet.unreadable.push(unreadable(name, None, reason)),
            }
        } else if name == LookupRecord::PROFILE {
            fleet.lookups = read(config, LookupRecord::KEY).unwrap_or_default();
        } else if let Some(app) = UpdateRecord::app_of(name) {
            match parse(config, UpdateRecord::KEY) {
                Ok(update) => drop(fleet.updates.insert(app.to_owned(), update)),
                Err(reason) => {
                    fleet
                        .unreadable
                        .push(unreadable(name, Some(fleet.unit_of(app)), reason))
                }
            }
        } else if let Some(sync) = SyncRecord::name_of(name) {
            fleet
                .syncs
                .extend(read(config, SyncRecord::KEY).map(|record| (sync.to_owned(), record)));
        } else if let Some(member) = FenceRecord::member_of(name) {
            fleet
                .fences
                .extend(read(config, FenceRecord::KEY).map(|fence| (member.to_owned(), fence)));
        } else if let Some(member) = JoinRecord::member_of(name) {
            fleet
                .joins
                .extend(read(config, JoinRecord::KEY).map(|join| (member.to_owned(), join)));
        } else if let Some(member) = LeaseRecord::member_of(name) {
            fleet
                .leases
                .extend(read(config, LeaseRecord::KEY).map(|leases| (member.to_owned(), leases)));
        } else if let Some(member) = LeaseMember::member_of(name) {
            fleet
                .lease_members
                .extend(read(config, LeaseMember::KEY).map(|state| (member.to_owned(), state)));
        } else if let Some(id) = run::id(name) {
            fleet
                .runs
                .extend(read(config, run::KEY).map(|run| (id.to_owned(), run)));
        } else if let Some(id) = hold::id(name).filter(|_| config.contains_key(hold::KEY)) {
            match parse(config, hold::KEY) {
                Ok(hold) => drop(fleet.holds.insert(id.to_owned(), hold)),
                Err(reason) => {
                    let hold: serde_json::Value = read(config, hold::KEY).unwrap_or_default();
                    let unit = hold["app"].as_str().map(|app| fleet.unit_of(app));
                    fleet.unreadable.push(unreadable(name, unit, reason));
                }
            }
        } else {
            protection::add_note(&mut fleet, name, config);
        }
    }
    fleet.link_records();
    fleet
}

/// Adds the latest record of a move, of a unit's data or lease, or of a rolling reboot, or returns why it can't be read.
fn add_task(fleet: &mut Fleet, name: &RevisionName, keys: &Keys) -> Result<(), String> {
    let unit = || Unit::parse(&name.name).ok_or("it is about neither an app nor a stack");
    let number = name.revision;
    match name.kind {
        _ if keys.contains_key(super::task::ENDED) => {}
        Kind::Move => drop(
            fleet
                .moves
                .insert(unit()?, (number, parse(keys, MoveRecord::KEY)?)),
        ),
        Kind::Data => drop(
            fleet
                .data
                .insert(unit()?, (number, parse(keys, DataRecord::KEY)?)),
        ),
        Kind::Holder => drop(
            fleet
                .holders
                .insert(unit()?, (number, parse(keys, HolderRecord::KEY)?)),
        ),
        _ => fleet.reboot = Some((number, parse(keys, RebootRecord::KEY)?)),
    }
    Ok(())
}

/// Returns the JSON document in one key, or why it can't be read.
fn parse<T: DeserializeOwned>(keys: &Keys, key: &str) -> Result<T, String> {
    let text = keys
        .get(key)
        .ok_or_else(|| format!("it has no key {key}"))?;
    serde_json::from_str(text).map_err(|error| error.to_string())
}

/// Like [`parse`], for a document that may be missing.
fn read<T: DeserializeOwned>(keys: &Keys, key: &str) -> Option<T> {
    parse(keys, key).ok()
}

/// Serializes `document` as JSON, and returns a map that holds it under `key`.
pub(super) fn write(key: &str, document: &impl Serialize) -> Result<Keys, Error> {
    let text = serde_json::to_string(document).map_err(|cause| {
        Error::Store(StoreError::Unreadable {
            profile: key.to_owned(),
            cause,
        })
    })?;
    Ok(Keys::from([(key.to_owned(), text)]))
}

fn read_entry<D: Document>(revision: u64, keys: &Keys) -> Entry<D> {
    let text = |key: &str| keys.get(key).map(String::as_str);
    // A timestamp that can't be parsed becomes time 0 rather than `None`, so that the key still counts as set.
    let moment = |key: &str| text(key).map(|text| clock::parse(text).unwrap_or(Moment(0)));
    let (spec, unread) = match parse(keys, SPEC) {
        Ok(spec) => (Some(spec), None),
        Err(reason) => (None, Some(reason)),
    };
    Entry {
        revision,
        spec,
        unread,
        owner: text(OWNER).unwrap_or_default().to_owned(),
        created: moment(CREATED),
        applied: read(keys, APPLIED),
        executor: match text(EXECUTOR) {
            Some("provider") | None => Executor::Provider,
            // The key is unreadable if the pending spec is.
            Some(STOPPED) if read::<ResumeInfo>(keys, HANDOVER).is_some() => Executor::Provider,
            Some("move") => Executor::Move,
            Some(_) => Executor::Agent,
        },
        project: text(PROJECT).map(str::to_owned),
        deleted: moment(DELETED),
        resume_info: read(keys, HANDOVER).map(|resume_info: ResumeInfo| {
            let logins = text(LOGINS).map(Logins::from_stored).unwrap_or_default();
            Box::new(ResumeInfo {
                logins,
                agent_settings: resume_info
                    .agent_settings
                    .with_joiner_key(text(JOINER_KEY))
                    .with_receiver(text(RECEIVER).and_then(Receiver::from_stored)),
                ..resume_info
            })
        }),
    }
}

/// Serializes an entry into profile keys.
pub(super) fn write_entry<D: Document>(entry: &Entry<D>) -> Result<Keys, Error> {
    let mut keys = Keys::from([
        (OWNER.to_owned(), entry.owner.clone()),
        (EXECUTOR.to_owned(), entry.executor.as_str().to_owned()),
    ]);
    if let Some(spec) = &entry.spec {
        keys.extend(write(SPEC, spec)?);
    }
    if let Some(resume_info) = &entry.resume_info {
        keys.extend(write(HANDOVER, resume_info)?);
        if resume_info.stopped.is_some() && entry.executor == Executor::Provider {
            keys.insert(EXECUTOR.to_owned(), STOPPED.to_owned());
        }
        let logins = resume_info.logins.to_stored();
        keys.extend(logins.map(|text| (LOGINS.to_owned(), text)));
        keys.extend(
            resume_info
                .agent_settings
                .receiver()
                .map(|receiver| (RECEIVER.to_owned(), receiver.to_stored())),
        );
        let joiner_key = resume_info.agent_settings.joiner_key();
        keys.extend(joiner_key.map(|key| (JOINER_KEY.to_owned(), key.expose().to_owned())));
    }
    keys.extend(marks(entry.applied.as_ref(), entry.created)?);
    if let Some(project) = &entry.project {
        keys.insert(PROJECT.to_owned(), project.clone());
    }
    if let Some(deleted) = entry.deleted {
        keys.insert(DELETED.to_owned(), clock::rfc3339(deleted));
    }
    Ok(keys)
}

/// Returns the profile keys that store `applied` and the time `created`. Omits the key of a value that is `None`.
pub(super) fn marks(applied: Option<&Applied>, created: Option<Moment>) -> Result<Keys, Error> {
    let mut keys = Keys::new();
    if let Some(applied) = applied {
        keys.extend(write(APPLIED, applied)?);
    }
    if let Some(created) = created {
        keys.insert(CREATED.to_owned(), clock::rfc3339(created));
    }
    Ok(keys)
}

pub(super) fn write_secrets(secrets: &Secrets) -> Keys {
    Keys::from([(SECRET.to_owned(), secrets.to_stored())])
}

pub(super) fn write_work(work: &RolloutRecord) -> Result<Keys, Error> {
    write(WORK, work)
}

#[cfg(test)]
mod tests;

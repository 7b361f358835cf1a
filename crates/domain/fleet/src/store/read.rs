//! Builds a [`Fleet`] from the profiles of the fleet project. This never fails: each record type declares how an
//! unreadable record is handled.

mod profile;

use domain_spec::app::KEY_PREFIX;

use super::Fleet;
use super::access::Access;
use super::entry::keys::{TimeFormat, read_secrets};
use super::entry::{self, Entry, Kind, RevisionName};
use super::failed_output::FailedOutput;
use super::failed_upgrades::FailedUpgrades;
use super::fence::FenceRecord;
use super::first_stop::FirstStop;
use super::history::Event;
use super::hold::Hold;
use super::join::JoinRecord;
use super::lead::LeadRecord;
use super::lookup::LookupRecord;
use super::network_lease::LeaseMember;
use super::notify::NotifyRecord;
use super::private_network::NetworkRecord;
use super::pull::PullRecord;
use super::reboot::RebootRecord;
use super::record::{self, END_MARK, Keys, Record};
use super::repository::{FleetId, RepositoryRecord};
use super::restore_test::TestRecord;
use super::rollout_record::RolloutRecord;
use super::run::Run;
use super::sanlock::LeaseRecord;
use super::scratch::Scratch;
use super::shutdown::ShutdownRecord;
use super::status::AppStatus;
use super::sync::SyncRecord;
use super::trust::{OutdatedMembers, TrustRecord};
use super::unreadable::Blocked;
use super::update::UpdateRecord;
use super::upload::Upload;
use crate::data::backup::{BackupSecrets, SecretsVersion};
use crate::job::record::{Output, RunRecord};
use profile::Profile;

/// Reads the profiles of the fleet `project`. Each is a name with its keys.
pub fn fleet<'a>(
    project: &str,
    profiles: impl IntoIterator<Item = (&'a str, &'a Keys)>,
    time: TimeFormat,
) -> Fleet {
    let (mut numbered, mut notes) = (Vec::new(), Vec::new());
    for (name, keys) in profiles {
        match RevisionName::parse(name) {
            Some(revision) => numbered.push((revision, name, keys)),
            None if keys.keys().any(|key| key.starts_with(KEY_PREFIX)) => notes.push((name, keys)),
            // The project may also hold a user's own profiles.
            None => {}
        }
    }
    // Sort entries first, because the records refer to them. Within each series, the highest number comes first.
    numbered.sort_by(|(left, ..), (right, ..)| {
        (left.kind, &left.name, right.revision).cmp(&(right.kind, &right.name, left.revision))
    });
    let (mut fleet, mut unreadable) = (Fleet::default(), Vec::new());
    for series in numbered
        .chunk_by(|(left, ..), (right, ..)| (left.kind, &left.name) == (right.kind, &right.name))
    {
        let highest = &series[0].0;
        // A spec may use older secrets, and `add_record` may choose an older rollout record.
        let needed = match highest.kind {
            Kind::Secret | Kind::Work => series,
            _ => &series[..1],
        };
        for (revision, name, keys) in needed {
            let stem = name.rsplit_once('.').map_or(*name, |(stem, _)| stem);
            let mut profile = Profile {
                project,
                name,
                stem,
                keys,
                unreadable: &mut unreadable,
            };
            add_numbered(&mut fleet, revision, &mut profile, time);
        }
        if let Some(finding) = entry::unreadable::finding(&fleet, project, series) {
            let key = (highest.kind, highest.name.clone());
            fleet.unreadable_revisions.insert(key, finding);
        }
    }
    for (name, keys) in notes {
        let mut profile = Profile {
            project,
            name,
            stem: name,
            keys,
            unreadable: &mut unreadable,
        };
        add_note(&mut fleet, &mut profile);
    }
    fleet.unreadable = unreadable;
    fleet.link_records();
    fleet
}

fn add_numbered(
    fleet: &mut Fleet,
    revision: &RevisionName,
    profile: &mut Profile<'_>,
    time: TimeFormat,
) {
    let (name, number, keys) = (revision.name.clone(), revision.revision, profile.keys);
    if matches!(
        revision.kind,
        Kind::Runs | Kind::Move | Kind::Data | Kind::Holder | Kind::Network | Kind::Reboot
    ) {
        fleet
            .record_numbers
            .insert((revision.kind, name.clone()), number);
    }
    match revision.kind {
        Kind::App => {
            fleet.apps.entry(name).or_default().entry = Some(Entry::decode(number, keys, time))
        }
        Kind::Member => drop(
            fleet
                .members
                .insert(name, Entry::decode(number, keys, time)),
        ),
        Kind::Stack => drop(fleet.stacks.insert(name, Entry::decode(number, keys, time))),
        Kind::Job => {
            let job = fleet.jobs.entry(name).or_default();
            (job.entry, job.secrets) =
                (Some(Entry::decode(number, keys, time)), read_secrets(keys));
        }
        Kind::Secret => drop(
            fleet
                .apps
                .entry(name)
                .or_default()
                .secrets
                .insert(number, read_secrets(keys)),
        ),
        Kind::Runs => {
            let runs = record::decode::<RunRecord>(keys);
            if let Err(reason) = &runs {
                match RunRecord::unit(&name, keys, fleet) {
                    Some(_) => profile.fail::<RunRecord>(&name, fleet, reason.clone()),
                    None => profile.block(Blocked::Job(name.clone()), reason.clone()),
                }
            }
            let job = fleet.jobs.entry(name).or_default();
            job.unread = runs.map(|runs| job.runs = runs).err();
        }
        Kind::Work => {
            let is_highest = fleet
                .apps
                .get(&name)
                .is_none_or(|app| app.record_number == 0);
            let highest = is_highest.then(|| profile.value::<RolloutRecord>(fleet));
            let app = fleet.apps.entry(name).or_default();
            app.add_record(number, || {
                highest.unwrap_or_else(|| record::decode(keys).ok())
            });
        }
        Kind::Lead => {
            (fleet.lead, fleet.lead_revision) = (profile.value::<LeadRecord>(fleet), number)
        }
        _ if keys.contains_key(END_MARK) => {}
        Kind::Reboot => {
            fleet.reboot = profile
                .value::<RebootRecord>(fleet)
                .map(|record| (number, record))
        }
        Kind::Network => fleet.networks.extend(profile.read::<NetworkRecord>(fleet)),
        Kind::Move => fleet.moves.extend(profile.of_unit(fleet, number)),
        Kind::Data => fleet.data.extend(profile.of_unit(fleet, number)),
        Kind::Holder => fleet.holders.extend(profile.of_unit(fleet, number)),
    }
}

/// Adds a record that has no number. Skips unknown kinds, which later releases may write.
fn add_note(fleet: &mut Fleet, profile: &mut Profile<'_>) -> Option<()> {
    match record::split_name(profile.name).0 {
        AppStatus::PROFILE => {
            let (app, status) = profile.read::<AppStatus>(fleet)?;
            fleet.apps.get_mut(&app)?.status = Some(status);
        }
        FailedOutput::PROFILE => {
            let (app, output) = profile.read::<FailedOutput>(fleet)?;
            fleet.apps.get_mut(&app)?.failed_output = Some(Box::new(output));
        }
        PullRecord::PROFILE => {
            let (app, pull) = profile.read::<PullRecord>(fleet)?;
            fleet.apps.get_mut(&app)?.pull = Some(Box::new(pull));
        }
        Output::PROFILE => {
            let (job, output) = profile.read::<Output>(fleet)?;
            fleet.jobs.get_mut(&job)?.output = Some(output);
        }
        SecretsVersion::PROFILE => {
            let (unit, SecretsVersion(version)) = profile.read(fleet)?;
            match read_secrets(profile.keys) {
                Some(values) => drop(
                    fleet
                        .backup_secrets
                        .insert(unit, BackupSecrets { version, values }),
                ),
                None => profile.fail::<SecretsVersion>(
                    &unit,
                    fleet,
                    "its secrets can't be parsed".to_owned(),
                ),
            }
        }
        Event::PROFILE if profile.name == Event::PROFILE => {
            fleet.history = Event::decode_all(profile.keys)
        }
        Hold::PROFILE if profile.keys.contains_key(Hold::KEY) => {
            fleet.holds.extend(profile.read::<Hold>(fleet))
        }
        FleetId::PROFILE => fleet.id = Some(profile.value::<FleetId>(fleet)?.0),
        LookupRecord::PROFILE => fleet.lookups = profile.value(fleet)?,
        NotifyRecord::PROFILE => fleet.notifications = Some(profile.value(fleet)?),
        ShutdownRecord::PROFILE => fleet.shutdown = Some(profile.value(fleet)?),
        Access::PROFILE => fleet.console_keys.extend(profile.read::<Access>(fleet)),
        FailedUpgrades::PROFILE => fleet
            .failed_upgrades
            .extend(profile.read::<FailedUpgrades>(fleet)),
        FenceRecord::PROFILE => fleet.fences.extend(profile.read::<FenceRecord>(fleet)),
        FirstStop::PROFILE => fleet.first_stops.extend(profile.read::<FirstStop>(fleet)),
        JoinRecord::PROFILE => fleet.joins.extend(profile.read::<JoinRecord>(fleet)),
        LeaseMember::PROFILE => fleet
            .lease_members
            .extend(profile.read::<LeaseMember>(fleet)),
        LeaseRecord::PROFILE => fleet.leases.extend(profile.read::<LeaseRecord>(fleet)),
        RepositoryRecord::PROFILE => fleet
            .repositories
            .extend(profile.read::<RepositoryRecord>(fleet)),
        Run::PROFILE => fleet.runs.extend(profile.read::<Run>(fleet)),
        Scratch::PROFILE => fleet.scratch.extend(profile.read::<Scratch>(fleet)),
        SyncRecord::PROFILE => fleet.syncs.extend(profile.read::<SyncRecord>(fleet)),
        TestRecord::PROFILE => fleet
            .restore_tests
            .extend(profile.read::<TestRecord>(fleet)),
        UpdateRecord::PROFILE => fleet.updates.extend(profile.read::<UpdateRecord>(fleet)),
        Upload::PROFILE => fleet.uploads.extend(profile.read::<Upload>(fleet)),
        // `homelab_trust` reads these two itself. The fleet only reports them if they are unreadable.
        TrustRecord::PROFILE => drop(profile.read::<TrustRecord>(fleet)),
        OutdatedMembers::PROFILE => drop(profile.read::<OutdatedMembers>(fleet)),
        _ => {}
    }
    Some(())
}

#[cfg(test)]
mod tests;

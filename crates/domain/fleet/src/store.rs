//! Defines `Fleet`, a snapshot of all records in the fleet project: the Incus project whose profiles store the desired
//! state and our own records.

pub mod access;
pub mod audit;
pub mod entry;
pub mod failed_output;
pub mod failed_upgrades;
pub mod fence;
pub mod first_stop;
pub mod history;
pub mod hold;
pub mod join;
pub mod lead;
pub mod lookup;
pub mod member;
pub mod migrate;
pub mod network_lease;
pub mod notify;
pub mod private_network;
pub mod project;
mod protection;
pub mod pull;
pub mod read;
pub mod reboot;
pub mod record;
pub mod repository;
pub mod restore_test;
pub mod rollout_record;
pub mod run;
pub mod sanlock;
pub mod schema;
pub mod scratch;
mod shared_network;
pub mod shutdown;
mod stack;
pub mod status;
pub mod sync;
pub mod trust;
pub mod unreadable;
pub mod update;
pub mod upload;

use std::collections::{BTreeMap, BTreeSet};

use domain_spec::agent::AgentSettings;
use domain_spec::app::secret::Secrets;
use domain_spec::app::{AppSpec, AppType};
use domain_spec::bridge_name;
use domain_spec::service::Service;
use domain_spec::stack::StackSpec;
use domain_spec::value::moment::Moment;

use crate::moves::MoveRecord;
use crate::store::entry::{AdmissionState, Entry, ResumeInfo};
use crate::store::fence::FenceRecord;
use crate::store::hold::Hold;
use crate::store::join::JoinRecord;
use crate::store::lead::LeadRecord;
use crate::store::member::MemberEntry;
use crate::store::reboot::RebootRecord;
use crate::store::rollout_record::{FailedAttempt, RolloutRecord};
use crate::store::run::Run;
use crate::store::sanlock::LeaseRecord;
use crate::store::status::AppStatus;
use crate::unit::Unit;

/// All records in the fleet project, by name. Only the highest revision of each record counts.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Fleet {
    pub apps: BTreeMap<String, AppRecord>,
    pub members: BTreeMap<String, MemberEntry>,
    pub stacks: BTreeMap<String, Entry<StackSpec>>,
    pub jobs: BTreeMap<String, crate::job::JobRecord>,
    pub networks: BTreeMap<String, private_network::NetworkRecord>,
    /// The record that says which agent may change the cluster; `None` if the record is missing or can't be parsed.
    pub lead: Option<LeadRecord>,
    /// The revision of `lead`; 0 if there is none.
    pub lead_revision: u64,
    /// The running applies, by id.
    pub runs: BTreeMap<String, Run>,
    /// The holds, by id.
    pub holds: BTreeMap<String, Hold>,
    /// The events that belong to no rollout record, by config key.
    pub history: BTreeMap<String, history::Event>,
    /// The unfinished moves of data, each with the number of its record.
    pub moves: BTreeMap<Unit, (u64, MoveRecord)>,
    /// The records of snapshots, copies and backups, each with its number.
    pub data: BTreeMap<Unit, (u64, crate::data::DataRecord)>,
    pub backup_secrets: BTreeMap<Unit, crate::data::backup::BackupSecrets>,
    /// The random id in the tags of this fleet's backups.
    pub id: Option<String>,
    pub repositories: BTreeMap<Unit, crate::store::repository::RepositoryRecord>,
    pub restore_tests: BTreeMap<Unit, crate::store::restore_test::TestRecord>,
    /// The temporary volumes and instances of restore tests and of `homelabctl files`, by their id.
    pub scratch: BTreeMap<String, crate::store::scratch::Scratch>,
    /// By app name.
    pub failed_upgrades: BTreeMap<String, crate::store::failed_upgrades::FailedUpgrades>,
    /// The confirmations that a member is off, by member name.
    pub fences: BTreeMap<String, FenceRecord>,
    /// The sanlock leases of the members, by member name.
    pub leases: BTreeMap<String, LeaseRecord>,
    /// The latest record of each network lease, with its epoch.
    pub holders: BTreeMap<Unit, (u64, crate::store::network_lease::HolderRecord)>,
    /// What each member's agent reports about its network leases, by member name.
    pub lease_members: BTreeMap<String, crate::store::network_lease::LeaseMember>,
    /// The progress of the joins that the agent makes, by member name.
    pub joins: BTreeMap<String, JoinRecord>,
    /// The rolling reboot, with the number of its record.
    pub reboot: Option<(u64, RebootRecord)>,
    pub shutdown: Option<crate::store::shutdown::ShutdownRecord>,
    /// The notifications that were already sent.
    pub notifications: Option<crate::store::notify::NotifyRecord>,
    /// The lookups of the images with `track = "auto"`.
    pub lookups: crate::store::lookup::LookupRecord,
    /// The automatic updates, by app name.
    pub updates: BTreeMap<String, crate::store::update::UpdateRecord>,
    /// The records of `homelabctl sync`, by the name of the sync.
    pub syncs: BTreeMap<String, crate::store::sync::SyncRecord>,
    /// The units whose apps an apply must create in the stopped state.
    pub first_stops: BTreeMap<Unit, first_stop::FirstStop>,
    /// The backups that an agent has started but not finished.
    pub uploads: BTreeMap<Unit, crate::store::upload::Upload>,
    /// The keys of the console, by name.
    pub console_keys: BTreeMap<String, access::Access>,
    /// The highest record number for each move, reboot, job's runs and unit's data. Unreadable records and end markers
    /// count too.
    pub record_numbers: BTreeMap<(entry::Kind, String), u64>,
    pub unreadable: Vec<unreadable::Unreadable>,
    /// A finding for each app and job whose highest revision can't be parsed.
    pub unreadable_revisions: BTreeMap<(entry::Kind, String), crate::report::Finding>,
    /// The units that have a locked entry.
    pub locked: BTreeSet<Unit>,
}

impl Fleet {
    /// Returns the names of the bridges that belong to an app or an isolated stack. An apply publishes an app only when
    /// its bridge is complete.
    pub fn own_bridges(&self, project: &str) -> BTreeSet<String> {
        let bridge = |spec: &AppSpec| {
            let own = || bridge_name::of(&format!("{project}/{}", spec.name));
            spec.isolated_bridge(project)
                .or_else(|| spec.has_own_bridge.then(own))
        };
        let specs = self.apps.values().filter_map(AppRecord::spec);
        specs.filter_map(bridge).collect()
    }

    /// Returns the apps that have a `service.address`, now or in their last successful spec.
    pub fn with_addresses(&self) -> impl Iterator<Item = (&str, &Service)> {
        self.apps.iter().filter_map(|(name, record)| {
            let mut specs = record.spec().into_iter().chain(record.last_good());
            let service = specs
                .find(|spec| spec.address().is_some())?
                .service
                .as_ref()?;
            (!record.is_destroyed()).then_some((name.as_str(), service))
        })
    }

    /// Returns the records of an app. They are empty for an unknown app.
    pub fn app(&self, name: &str) -> AppRecord {
        self.apps.get(name).cloned().unwrap_or_default()
    }

    /// Returns the name and records of the app that runs the homelab agent, unless that app is destroyed.
    pub fn agent(&self) -> Option<(&str, &AppRecord)> {
        let mut apps = self
            .apps
            .iter()
            .map(|(name, record)| (name.as_str(), record));
        apps.find(|(_, record)| {
            !record.is_destroyed()
                && record
                    .spec()
                    .is_some_and(|spec| spec.r#type == AppType::Agent)
        })
    }

    /// Whether a rollout, a destroy or a move of `app` is running.
    pub fn is_changing(&self, app: &str) -> bool {
        self.switching_move(app).is_some()
            || self.apps.get(app).is_some_and(|record| {
                matches!(
                    record.progress(),
                    Progress::WithApply(_) | Progress::WithAgent
                )
            })
    }

    /// Returns the hold that keeps the agent from changing `app`, if any.
    pub fn hold(&self, app: &str, now: Moment) -> Option<&Hold> {
        hold::find_active(self.holds.values(), app, now)
    }

    /// Returns the unit that `app` moves with.
    pub fn unit_of(&self, app: &str) -> Unit {
        let spec = self.apps.get(app).and_then(AppRecord::spec);
        spec.map_or_else(|| Unit::App(app.to_owned()), Unit::of)
    }

    /// Fills in the fields that are derived from other records. Call this after parsing.
    fn link_records(&mut self) {
        self.mark_workloads();
        self.mark_stopped_networks();
        for record in self.apps.values_mut() {
            record.rollout_record.is_stopped = record.must_stay_off();
        }
        self.locked = self.find_locked();
        crate::store::protection::mark_autostart(self);
    }

    /// Returns the settings of the fleet's agent app.
    pub fn agent_settings(&self) -> Option<&AgentSettings> {
        Some(&self.agent()?.1.resume_info()?.agent_settings)
    }

    pub fn is_in_project(&self, unit: &Unit, project: &str) -> bool {
        let own = match unit {
            Unit::App(name) => self
                .apps
                .get(name)
                .and_then(|record| record.entry.as_ref()?.project.as_deref()),
            Unit::Stack(name) => self
                .stacks
                .get(name)
                .and_then(|entry| entry.project.as_deref()),
        };
        own.is_none_or(|own| own == project)
    }
}

/// All records of one app in the fleet project.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct AppRecord {
    /// The highest revision of the app's entry.
    pub entry: Option<Entry>,
    /// The latest rollout record.
    pub rollout_record: RolloutRecord,
    /// The `N` in `work.<app>.r<N>`, the profile of the latest rollout record; 0 if there is none.
    pub record_number: u64,
    /// The stored secrets, by revision; `None` if they can't be parsed.
    pub secrets: BTreeMap<u64, Option<Secrets>>,
    /// The error of the last failed change or repair.
    pub status: Option<AppStatus>,
    pub failed_output: Option<Box<crate::store::failed_output::FailedOutput>>,
    pub pull: Option<Box<pull::PullRecord>>,
    /// Whether Incus must not start the app's workloads at a boot. Derived from the records of the app's unit.
    pub forbids_autostart: bool,
    /// Whether a person has stopped the app whose network this app uses.
    pub is_network_stopped: bool,
    /// The members that still have the volumes from before a failover of the app's unit.
    pub stale_members: BTreeSet<String>,
}

/// How far the rollout of an app's highest revision has come, and whether an apply or the agent is responsible for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress<'a> {
    /// The app has no entry, or its destroy has finished.
    Gone,
    /// The rollout has succeeded.
    Done,
    /// The rollout has ended with an error.
    Failed(&'a FailedAttempt),
    /// The apply with this run id is working on the rollout, or was interrupted.
    WithApply(&'a str),
    /// An apply has left the rollout to the agent, or the agent has taken it over.
    WithAgent,
    /// An older provider published the revision without a run id. The agent never continues such a rollout.
    Unknown,
}

impl AppRecord {
    /// Stores the rollout record `work.<app>.r<number>` in `self.rollout_record`, unless a better record is already
    /// there. Set `self.entry` first, then call this for each record, from the highest `number` to the lowest.
    ///
    /// The first record is kept (as an empty one if unreadable), unless a later one is for a newer revision of the app.
    /// That happens if a recreated app restarts the numbering, and Incus then runs a delayed write for the old app.
    pub fn add_record(&mut self, number: u64, parse: impl FnOnce() -> Option<RolloutRecord>) {
        if self.record_number == 0 {
            (self.rollout_record, self.record_number) = (parse().unwrap_or_default(), number);
        } else if (1..self.revision()).contains(&self.rollout_record.revision) {
            let newer = self.rollout_record.revision + 1..=self.revision();
            if let Some(lower) = parse().filter(|lower| newer.contains(&lower.revision)) {
                self.rollout_record = lower;
            }
        }
    }

    /// Returns the state that decides whether the app's next revision may be written.
    pub fn admission_state<'a>(&'a self, app: &'a str) -> AdmissionState<'a> {
        AdmissionState {
            app,
            highest: self.entry.as_ref(),
            has_record: self.record_number > 0,
        }
    }

    /// Returns the highest revision number; 0 if there is none.
    pub fn revision(&self) -> u64 {
        self.entry.as_ref().map_or(0, |entry| entry.revision)
    }

    /// Returns the spec of the highest revision.
    pub fn spec(&self) -> Option<&AppSpec> {
        self.entry.as_ref()?.spec.as_ref()
    }

    /// Returns the data that another process needs to finish the highest revision.
    pub fn resume_info(&self) -> Option<&ResumeInfo> {
        self.entry.as_ref()?.resume_info.as_deref()
    }

    pub fn is_locked(&self) -> bool {
        self.entry.as_ref().is_some_and(Entry::is_locked)
    }

    /// Whether the highest revision is a tombstone.
    pub fn is_destroyed(&self) -> bool {
        self.entry
            .as_ref()
            .is_some_and(|entry| entry.deleted.is_some())
    }

    /// Returns the last spec whose rollout succeeded.
    pub fn last_good(&self) -> Option<&AppSpec> {
        match self.progress() {
            Progress::Done => self.spec(),
            _ => self.resume_info()?.last_good.as_ref(),
        }
    }

    /// Returns the specs from which the app may have workloads, the newest first.
    pub fn live_specs(&self) -> impl Iterator<Item = &AppSpec> {
        let specs = self.spec().into_iter().chain(self.last_good());
        specs.filter(|_| self.progress() != Progress::Gone)
    }

    /// Returns the secrets that the highest revision refers to.
    pub fn secrets(&self) -> Option<&Secrets> {
        self.secrets_of(self.spec()?)
    }

    /// Returns the secrets that `spec` refers to.
    pub fn secrets_of(&self, spec: &AppSpec) -> Option<&Secrets> {
        self.secrets.get(&spec.secrets_revision?)?.as_ref()
    }

    pub fn progress(&self) -> Progress<'_> {
        let Some(entry) = &self.entry else {
            return Progress::Gone;
        };
        if entry.deleted.is_some() && self.record_number == 0 {
            return Progress::Gone;
        }
        if entry.is_idle() {
            return Progress::Done;
        }
        let failed_attempt = self.rollout_record.failed_attempt.as_ref();
        if let Some(failed_attempt) =
            failed_attempt.filter(|failed_attempt| failed_attempt.revision == entry.revision)
        {
            return Progress::Failed(failed_attempt);
        }
        let is_taken_over =
            self.rollout_record.by_agent && self.rollout_record.revision == entry.revision;
        match self.resume_info().map(|resume_info| &resume_info.run) {
            None => Progress::Unknown,
            Some(Some(run)) if !is_taken_over => Progress::WithApply(run),
            Some(_) => Progress::WithAgent,
        }
    }
}

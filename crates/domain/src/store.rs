//! What the fleet project holds, as one read shows it. `reconcile/src/store/document.rs` reads it from the profiles.

pub mod entry;
pub mod hold;
pub mod lead;
pub mod rollout_record;
pub mod run;
pub mod schema;
pub mod status;

use std::collections::BTreeMap;

use crate::app::spec::secret::Secrets;
use crate::app::spec::{AppSpec, AppType};
use crate::member::document::MemberEntry;
use crate::service::Service;
use crate::stack::StackSpec;
use crate::store::entry::{Entry, Handover, Standing};
use crate::store::hold::Hold;
use crate::store::lead::Lead;
use crate::store::rollout_record::{Setback, Work};
use crate::store::run::Run;
use crate::store::status::AppStatus;
use crate::value::moment::Moment;

/// What the fleet project holds, by name. Only the highest revision of each kind counts.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Fleet {
    /// The apps.
    pub apps: BTreeMap<String, AppRecord>,
    /// The members.
    pub members: BTreeMap<String, MemberEntry>,
    /// The stacks.
    pub stacks: BTreeMap<String, Entry<StackSpec>>,
    /// Which agent acts. `None` also if the record cannot be read.
    pub lead: Option<Lead>,
    /// The number of that record; 0 if there is none.
    pub lead_revision: u64,
    /// The running applies, by id.
    pub runs: BTreeMap<String, Run>,
    /// The holds, by id.
    pub holds: BTreeMap<String, Hold>,
}

impl Fleet {
    /// The apps that have an address of their own, or had one in the last declaration that succeeded.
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

    /// What is there of an app. The record of an unknown app is empty.
    pub fn app(&self, name: &str) -> AppRecord {
        self.apps.get(name).cloned().unwrap_or_default()
    }

    /// The agent app, unless it is destroyed.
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

    /// The hold that keeps the agent from an app.
    pub fn hold(&self, app: &str, now: Moment) -> Option<&Hold> {
        hold::holding(self.holds.values(), app, now)
    }
}

/// What the fleet project holds about one app.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct AppRecord {
    /// The highest revision.
    pub entry: Option<Entry>,
    /// The highest work record.
    pub work: Work,
    /// The number of the work record; 0 if there is none.
    pub work_revision: u64,
    /// Its stored secrets, by number; `None` if they cannot be read.
    pub secrets: BTreeMap<u64, Option<Secrets>>,
    /// Why its last change or repair has failed.
    pub status: Option<AppStatus>,
}

/// How far the highest revision of an app has come, and who continues it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress<'a> {
    /// The app has no entry, or its destroy has finished.
    Gone,
    /// The rollout has succeeded.
    Done,
    /// The rollout has ended with an error.
    Failed(&'a Setback),
    /// The apply with this run id works on it, or was interrupted.
    WithApply(&'a str),
    /// An apply has left it to the agent, or the agent has taken it over.
    WithAgent,
    /// A provider without run ids has published it. Only an apply continues it.
    Unknown,
}

impl AppRecord {
    /// Where the app of this name stands, as far as it matters for its next revision.
    pub fn standing<'a>(&'a self, app: &'a str) -> Standing<'a> {
        Standing {
            app,
            highest: self.entry.as_ref(),
            has_record: self.work_revision > 0,
        }
    }

    /// The number of the highest revision; 0 if there is none.
    pub fn revision(&self) -> u64 {
        self.entry.as_ref().map_or(0, |entry| entry.revision)
    }

    /// What the highest revision declares.
    pub fn spec(&self) -> Option<&AppSpec> {
        self.entry.as_ref()?.spec.as_ref()
    }

    /// What another process needs to finish the highest revision.
    pub fn handover(&self) -> Option<&Handover> {
        self.entry.as_ref()?.handover.as_deref()
    }

    /// Whether the highest revision is a tombstone.
    pub fn is_destroyed(&self) -> bool {
        self.entry
            .as_ref()
            .is_some_and(|entry| entry.deleted.is_some())
    }

    /// The last declaration whose rollout has succeeded.
    pub fn last_good(&self) -> Option<&AppSpec> {
        match self.progress() {
            Progress::Done => self.spec(),
            _ => self.handover()?.last_good.as_ref(),
        }
    }

    /// The secrets that the highest revision refers to.
    pub fn secrets(&self) -> Option<&Secrets> {
        self.secrets_of(self.spec()?)
    }

    /// The secrets that a declaration refers to.
    pub fn secrets_of(&self, spec: &AppSpec) -> Option<&Secrets> {
        self.secrets.get(&spec.secrets_revision?)?.as_ref()
    }

    /// How far the highest revision has come.
    pub fn progress(&self) -> Progress<'_> {
        let Some(entry) = &self.entry else {
            return Progress::Gone;
        };
        if entry.deleted.is_some() && self.work_revision == 0 {
            return Progress::Gone;
        }
        if entry.is_at_rest() {
            return Progress::Done;
        }
        let setback = self.work.setback.as_ref();
        if let Some(setback) = setback.filter(|setback| setback.revision == entry.revision) {
            return Progress::Failed(setback);
        }
        let is_taken_over = self.work.by_agent && self.work.revision == entry.revision;
        match self.handover().map(|handover| &handover.run) {
            None => Progress::Unknown,
            Some(Some(run)) if !is_taken_over => Progress::WithApply(run),
            Some(_) => Progress::WithAgent,
        }
    }
}

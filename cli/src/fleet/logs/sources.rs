//! Finds and reads the kept logs and the consoles of the selected replicas.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::observation::Status;
use domain_fleet::observation::replica::is_being_checked;
use domain_spec::app::place::Place;
use domain_workloads::logs::parse::{Entry, entries_of_failure};

use reconcile::cluster::Cluster;
use reconcile::logs::{self, Reader, Segment};
use reconcile::snapshot::Snapshot;

use super::console::Console;
use super::printer::{self, Origin};
use crate::fleet::replica::Selection;

pub(super) struct Sources<'a> {
    cluster: &'a Cluster,
    selections: Vec<Selection>,
    force: bool,
    /// What the next read covers.
    segments: Vec<(Origin, Segment)>,
    consoles: Vec<(Origin, Status)>,
    /// By segment. `None` once a complete segment was read.
    readers: BTreeMap<String, Option<Reader>>,
    /// By workload. A replaced workload is read until it is deleted, because it may still print.
    console_readers: BTreeMap<String, Console>,
    notes: BTreeSet<String>,
    /// Whether no selected workload was left out.
    pub(super) is_complete: bool,
}

impl<'a> Sources<'a> {
    pub(super) fn new(cluster: &'a Cluster, selections: Vec<Selection>, force: bool) -> Self {
        Self {
            cluster,
            selections,
            force,
            segments: Vec::new(),
            consoles: Vec::new(),
            readers: BTreeMap::new(),
            console_readers: BTreeMap::new(),
            notes: BTreeSet::new(),
            is_complete: true,
        }
    }

    pub(super) async fn refresh(&mut self, snapshot: &Snapshot) {
        (self.segments, self.consoles) = Default::default();
        for selection in self.selections.clone() {
            self.add(&selection, snapshot).await;
        }
    }

    async fn add(&mut self, selection: &Selection, snapshot: &Snapshot) {
        let (app, current) = (&selection.app, selection.workloads(snapshot));
        let (record, observation) = (snapshot.fleet.app(app), snapshot.app(app));
        let Some(spec) = record.spec() else { return };
        let is_prefixed = self.selections.len() > 1 || current.len() > 1;
        let origin = |place: &Place, workload: String| Origin {
            replica: (app.clone(), place.clone()),
            workload,
            is_prefixed,
        };
        let selected = Vec::from_iter(
            observation
                .workloads
                .iter()
                .filter(|one| current.iter().any(|other| other.place == one.place)),
        );
        for workload in selected
            .iter()
            .filter(|one| !observation.kept_logs.contains_key(&one.name))
        {
            let (name, is_read) = (
                &workload.name,
                self.console_readers.contains_key(&workload.name),
            );
            if !is_read && !current.contains(workload) {
                continue;
            }
            if !workload.status.is_reachable() {
                self.skip(format!(
                    "the member of {} does not answer.",
                    workload.name_and_member()
                ));
            } else if !is_read && !self.force && is_being_checked(workload, &record) {
                // If that rollout fails, its error must quote the console.
                self.skip(format!("skipping workload {name}: a rollout is checking its health and needs its output to report a failure. Wait for the rollout, or use --force."));
            } else {
                self.consoles
                    .push((origin(&workload.place, name.clone()), workload.status));
            }
        }
        match logs::segments(self.cluster, &observation, &selected).await {
            Ok(segments) => self.segments.extend(segments.into_iter().map(|one| {
                let workload = if one.is_own {
                    one.holder.clone()
                } else {
                    spec.workload_name(&one.place, one.generation)
                };
                (origin(&one.place, workload), one)
            })),
            Err(error) => self.skip(format!("{}.", error.describe())),
        }
    }

    /// Returns the stored output of each app's failed workload, if that is deleted and no kept log has its lines.
    pub(super) fn failed_outputs(&mut self, snapshot: &Snapshot) -> Vec<(Origin, Vec<Entry>)> {
        let found = Vec::from_iter(
            self.selections
                .iter()
                .filter_map(|one| self.failed_output(one, snapshot)),
        );
        for (
            Origin {
                workload,
                replica: (app, _),
                ..
            },
            _,
        ) in &found
        {
            self.note(format!("{workload} has failed and was deleted. Its last lines have the time of that failure. `homelabctl status {app}` has the reason."));
        }
        found
    }

    fn failed_output(
        &self,
        selection: &Selection,
        snapshot: &Snapshot,
    ) -> Option<(Origin, Vec<Entry>)> {
        let (record, observation) = (
            snapshot.fleet.apps.get(&selection.app)?,
            snapshot.app(&selection.app),
        );
        let output = record.failed_output.as_ref()?;
        let (workload, place) = (
            &output.workload,
            output.place(record.spec()?, &observation)?,
        );
        let is_selected = selection.replica.iter().all(|key| *key == place.key());
        let has_log = observation.workload(workload).is_some()
            || self
                .segments
                .iter()
                .any(|(origin, _)| origin.workload == *workload);
        let origin = Origin {
            replica: (selection.app.clone(), place),
            workload: workload.clone(),
            is_prefixed: self.selections.len() > 1 || !selection.workloads(snapshot).is_empty(),
        };
        (is_selected && !has_log && !output.text.is_empty())
            .then(|| (origin, entries_of_failure(output)))
    }

    /// Returns the new entries of each source.
    pub(super) async fn read(&mut self, is_last: bool) -> Vec<(Origin, Vec<Entry>)> {
        let mut all = Vec::new();
        for (origin, segment) in self.segments.clone() {
            let slot = self
                .readers
                .entry(segment.name.clone())
                .or_insert_with(|| Some(Reader::default()));
            let Some(reader) = slot else { continue };
            match reader.read(self.cluster, &segment).await {
                Ok(entries) => {
                    slot.take_if(|_| !segment.is_own);
                    all.push((origin, entries));
                }
                Err(error) => self.skip(format!("{}.", error.describe())),
            }
        }
        for (origin, status) in self.consoles.clone() {
            let name = &origin.workload;
            let console = self
                .console_readers
                .entry(name.clone())
                .or_insert_with(|| Console::new(&self.cluster.project, name));
            match console.read(self.cluster, is_last).await {
                Ok(entries) if entries.is_empty() && is_last && status == Status::Running => self
                    .note(format!(
                        "{name} has printed nothing since its console was last read."
                    )),
                Ok(entries) => all.push((origin, entries)),
                Err(error) => self.skip(format!("{error}.")),
            }
        }
        // Incus sends the whole console of a stopped workload each time.
        self.consoles
            .retain(|(_, status)| *status != Status::Stopped);
        all
    }

    pub(super) fn note_missing_times(&mut self, snapshot: &Snapshot) {
        if let Some((origin, _)) = self.consoles.first() {
            self.note(format!("{} uses the console, so its lines get the time of this read. Containers can have `workload.logs = \"kept\"`.", origin.workload));
        } else if snapshot.fleet.agent().is_none() {
            self.note("exact times need the agent. Each line gets the time at which its run has last printed or ended.".to_owned());
        }
    }

    fn skip(&mut self, reason: String) {
        self.is_complete = false;
        self.note(reason);
    }

    /// Prints a note on stderr, once.
    pub(super) fn note(&mut self, text: String) {
        if self.notes.insert(text.clone()) {
            printer::note(&text);
        }
    }
}

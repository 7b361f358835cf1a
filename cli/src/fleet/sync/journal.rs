//! Keeps the record of a sync in the fleet project, and prints each change of it.

use std::convert::Infallible;
use std::io::{self, Write as _};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use domain_fleet::report::Finding;
use domain_fleet::store::Fleet;
use domain_fleet::store::history::{Author, EventKind};
use domain_fleet::store::sync::{PendingState, SyncRecord, short_commit};
use domain_spec::value::moment::Moment;
use reconcile::cluster::Cluster;
use reconcile::store::history;
use reconcile::{clock, store};
use tokio::sync::Mutex;
use tokio::time::sleep;

use crate::fleet::status::NOT_AS_DECLARED;
use crate::fleet::{Result, check_known};
use crate::output::plain;

pub(super) struct Journal {
    cluster: Cluster,
    name: String,
    /// The fields of the record that come from the flags.
    settings: SyncRecord,
    /// Locked during a write, so that a heartbeat never overwrites a newer record.
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// `None` until the first read.
    record: Option<SyncRecord>,
    /// Whether the record has changes that Incus doesn't have.
    is_unsaved: bool,
    /// Whether the record still has the result of an earlier plan, which a user would take for the new one.
    is_muted: bool,
    /// The last lines that were printed.
    printed: Vec<String>,
}

impl Journal {
    pub(super) fn new(cluster: Cluster, name: String, settings: SyncRecord) -> Self {
        Self {
            cluster,
            name,
            settings,
            state: Mutex::default(),
        }
    }

    pub(super) async fn read_fleet(&self) -> Result<Arc<Fleet>> {
        let fleet = store::read_fleet(&self.cluster).await?;
        // A sync that has removed the last app must still be able to record that.
        if !fleet.syncs.contains_key(&self.name) {
            check_known(&self.cluster, &fleet, None)?;
        }
        Ok(fleet)
    }

    /// Reads the record again, because a run with `--once` may have changed it.
    pub(super) async fn load(&self) -> Result<()> {
        let mut state = self.state.lock().await;
        if !state.is_unsaved {
            let stored = self.read_fleet().await?.syncs.get(&self.name).cloned();
            state.record = Some(stored.unwrap_or_default().with_settings(&self.settings));
        }
        Ok(())
    }

    /// Changes the loaded record, and stores it with a new heartbeat. If that fails, the next call stores it.
    pub(super) async fn update<T>(
        &self,
        change: impl FnOnce(&mut SyncRecord, Moment) -> T,
    ) -> Result<T> {
        let (state, now) = (&mut *self.state.lock().await, clock::now());
        let record = state
            .record
            .as_mut()
            .ok_or("the record of the sync is not loaded")?;
        let result = change(record, now);
        record.heartbeat = now;
        let lines = self.lines(record, now);
        if !state.is_muted && lines != state.printed {
            for line in &lines {
                // A closed log must not stop an apply.
                let _ = writeln!(io::stdout(), "{}", plain(line));
            }
            state.printed = lines;
        }
        state.is_unsaved = true;
        store::sync::write(&self.cluster, &self.name, record).await?;
        state.is_unsaved = false;
        Ok(result)
    }

    pub(super) async fn set_muted(&self, is_muted: bool) {
        self.state.lock().await.is_muted = is_muted;
    }

    /// Writes a heartbeat after each `interval`. It runs beside a round, which reports any error of Incus.
    pub(super) async fn keep_alive(&self, interval: Duration) -> Infallible {
        loop {
            sleep(interval).await;
            let _ = self.update(|_, _| ()).await;
        }
    }

    /// Adds the applied commit to the history, from which the agent sends a notification.
    pub(super) async fn announce(&self, commit: &str, changes: &str) {
        let author = Author {
            name: self.settings.by.clone(),
            at: clock::now(),
        };
        let text = format!("has applied commit {}", short_commit(commit));
        let event = author.event(EventKind::Sync, format!("sync {}", self.name), text);
        history::add(&self.cluster, event.because(changes)).await;
    }

    /// Returns the exit code of `--once`.
    pub(super) async fn exit_code(&self) -> ExitCode {
        let state = self.state.lock().await;
        match state
            .record
            .as_ref()
            .and_then(|record| record.pending.as_ref())
        {
            None => ExitCode::SUCCESS,
            Some(pending) if pending.state == PendingState::Waiting => NOT_AS_DECLARED.into(),
            Some(_) => ExitCode::FAILURE,
        }
    }

    fn lines(&self, record: &SyncRecord, now: Moment) -> Vec<String> {
        let mut findings = record.problems(&self.name, now);
        findings.extend(record.note(&self.name, now));
        match &record.applied {
            Some(applied) if findings.is_empty() => vec![format!(
                "Sync {} has applied commit {}.",
                self.name,
                short_commit(&applied.commit)
            )],
            _ => findings.iter().flat_map(finding_lines).collect(),
        }
    }
}

fn finding_lines(finding: &Finding) -> Vec<String> {
    let details = finding
        .reason
        .iter()
        .flat_map(|reason| reason.lines())
        .chain([finding.help.as_str()]);
    [format!("{}.", finding.summary)]
        .into_iter()
        .chain(details.map(|line| format!("  {line}")))
        .collect()
}

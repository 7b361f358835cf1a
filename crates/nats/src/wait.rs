//! Waits until the devices that are online have carried out a change.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;

use domain_devices::document::{Content, Stored};
use domain_devices::inventory::Inventory;
use domain_devices::report::Snapshot;
use domain_devices::status::Status;
use domain_devices::wait::{Subject, Verdict};
use futures_util::StreamExt as _;
use tokio::time::{Instant, MissedTickBehavior, interval_at};

use crate::bucket::{Bucket, content};
use crate::{Error, Operator};

/// How often the wait reads all statuses again, in case it has missed one, and pings the devices.
const RECHECK_INTERVAL: Duration = Duration::from_secs(15);

/// How long a device may be offline during the wait. A failed upgrade takes about two minutes.
const PATIENCE: Duration = Duration::from_secs(240);

pub struct Outcome {
    /// The last state of the devices.
    pub snapshot: Snapshot,
    /// The answer of each device that the change concerns, unless it is offline.
    pub verdicts: BTreeMap<String, Verdict>,
    pub offline: BTreeSet<String>,
    before: Option<Status>,
}

impl Operator {
    /// Returns when each device has an answer or is offline, or when `give_up` has ended. `before` is the status of a changed
    /// device before its change.
    pub async fn wait(
        &self,
        mut fleet: Inventory,
        subject: Subject<'_>,
        before: Option<Status>,
        give_up: impl Future<Output = ()>,
    ) -> Result<Outcome, Error> {
        let filter = subject.device().unwrap_or("*");
        let mut reports = self
            .connection
            .subscribe(&Bucket::Status.subject(filter))
            .await?;
        fleet.statuses = self.connection.list(Bucket::Status, filter).await?;
        let mut outcome = Outcome::new(self.observe(fleet).await?, subject, before);
        let mut seen = BTreeMap::from_iter(
            outcome
                .waiting()
                .map(|device| (device.clone(), Instant::now())),
        );
        let mut rechecks = interval_at(Instant::now() + RECHECK_INTERVAL, RECHECK_INTERVAL);
        rechecks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut give_up = pin!(give_up);
        while !seen.is_empty() {
            let changed = tokio::select! {
                () = &mut give_up => break,
                Some(report) = reports.next() => {
                    let device = report.subject.rsplit('.').next().unwrap_or_default().to_owned();
                    outcome.take_report(&device, content(&report));
                    vec![device]
                }
                _ = rechecks.tick() => {
                    // The server may restart during an apply that adds a device.
                    if let Ok(statuses) = self.connection.list(Bucket::Status, filter).await {
                        outcome.snapshot.fleet.statuses = statuses;
                    }
                    let online = self.online(seen.keys()).await?;
                    seen.extend(online.into_iter().map(|device| (device, Instant::now())));
                    for (device, _) in seen.extract_if(.., |_, at| at.elapsed() > PATIENCE) {
                        outcome.verdicts.remove(&device);
                        outcome.snapshot.online.remove(&device);
                        outcome.offline.insert(device);
                    }
                    seen.keys().cloned().collect()
                }
            };
            for device in changed {
                if seen.contains_key(&device) && !outcome.judge(&device, subject) {
                    seen.remove(&device);
                }
            }
        }
        Ok(outcome)
    }
}

impl Outcome {
    fn new(snapshot: Snapshot, subject: Subject<'_>, before: Option<Status>) -> Self {
        let documents = snapshot.fleet.documents.values().filter_map(Stored::value);
        let concerned = documents
            .filter(|document| subject.concerns(document, snapshot.fleet.status(&document.device)));
        let (online, offline): (BTreeSet<_>, _) = concerned
            .map(|document| document.device.clone())
            .partition(|device| snapshot.online.contains(device));
        let mut outcome = Self {
            snapshot,
            verdicts: BTreeMap::new(),
            before,
            offline,
        };
        for device in online {
            outcome.judge(&device, subject);
        }
        outcome
    }

    fn waiting(&self) -> impl Iterator<Item = &String> {
        let waiting = self
            .verdicts
            .iter()
            .filter(|(_, verdict)| matches!(verdict, Verdict::Waiting(_)));
        waiting.map(|(device, _)| device)
    }

    /// A report on its way into the bucket has no revision yet, so it gets that of the device's document.
    fn take_report(&mut self, device: &str, content: Content<Status>) {
        if let Some(document) = self.snapshot.fleet.documents.get(device) {
            self.snapshot.fleet.statuses.insert(
                device.to_owned(),
                Stored {
                    revision: document.revision,
                    content,
                },
            );
        }
    }

    /// Returns whether the apply must keep waiting for the device.
    fn judge(&mut self, device: &str, subject: Subject<'_>) -> bool {
        let verdict = subject.verdict(&self.snapshot.fleet, device, self.before.as_ref());
        let is_waiting = matches!(verdict, Verdict::Waiting(_));
        self.verdicts.insert(device.to_owned(), verdict);
        is_waiting
    }
}

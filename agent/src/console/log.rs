//! Follows the kept logs of apps. All browsers share one read of the fleet, and none needs a process.

use core::time::Duration;
use std::collections::BTreeMap;
use std::rc::Rc;

use domain_spec::app::secret::redact;
use domain_workloads::logs::parse::{Content, Entry};
use reconcile::cluster::Cluster;
use reconcile::error::Error;
use reconcile::logs::{self, Reader, Segment};
use reconcile::snapshot::{self, Snapshot};
use status::console::Answer;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::{Instant, sleep, timeout};

use super::gate::Gate;
use super::keys::{Caller, READ_TIMEOUT, without_cluster};
use super::reply::{self, Message, Reply};

const MAX_FOLLOWERS: usize = 32;

/// The most lines that a browser gets from one read.
const MAX_LINES: usize = 300;

const READ_INTERVAL: Duration = Duration::from_secs(1);
/// The time after which a follower looks for new workloads.
const REFRESH_INTERVAL: Duration = Duration::from_secs(10);

pub(super) struct Logs {
    followers: Semaphore,
    snapshot: Mutex<Option<(Instant, Rc<Snapshot>)>>,
    /// One read at a time limits the memory of the gate, and the load of Incus.
    turn: Semaphore,
}

#[derive(Default)]
struct Follower {
    /// The read of the fleet that `segments` come from.
    snapshot: Option<Rc<Snapshot>>,
    segments: Vec<Segment>,
    /// By the name of the segment.
    readers: BTreeMap<String, Reader>,
}

impl Logs {
    pub(super) fn new() -> Self {
        Self {
            followers: Semaphore::new(MAX_FOLLOWERS),
            snapshot: Mutex::default(),
            turn: Semaphore::new(1),
        }
    }

    async fn snapshot(&self, cluster: &Cluster) -> Result<Rc<Snapshot>, Error> {
        let mut cached = self.snapshot.lock().await;
        if let Some((_, snapshot)) = cached
            .as_ref()
            .filter(|(at, _)| at.elapsed() < REFRESH_INTERVAL)
        {
            return Ok(Rc::clone(snapshot));
        }
        let snapshot = Rc::new(snapshot::read_basic(cluster).await?);
        *cached = Some((Instant::now(), Rc::clone(&snapshot)));
        Ok(snapshot)
    }
}

impl Gate {
    /// Sends the last lines, and then each new one, until the browser leaves, the key is revoked or a read fails.
    pub(super) async fn follow(
        &self,
        caller: &Caller,
        app: &str,
        reply: &mut Reply,
    ) -> Result<(), Answer> {
        let (logs, cluster) = (&self.logs, &self.cluster);
        let _permit = (logs.followers.try_acquire())
            .map_err(|_| Answer::text(429, "This console shows too many logs."))?;
        let caller = &self.confirm(caller).await?;
        let snapshot = timeout(READ_TIMEOUT, logs.snapshot(cluster)).await;
        let snapshot = snapshot
            .ok()
            .and_then(Result::ok)
            .ok_or_else(without_cluster)?;
        if snapshot.app(app).kept_logs.is_empty() {
            // A read of an Incus console would clear it.
            return Err(Answer::text(
                404,
                "No workload of this app has a kept log. Run `homelabctl logs` instead.",
            ));
        }
        drop(snapshot);
        reply.begin(Answer::stream()).await;
        let mut follower = Follower::default();
        while reply.is_open() && !self.is_revoked(caller).await {
            let turn = logs.turn.acquire().await;
            let read = timeout(READ_TIMEOUT, Box::pin(follower.read(logs, cluster, app))).await;
            drop(turn);
            let Ok(Ok(messages)) = read else { break };
            // A quiet app costs fewer requests.
            let pause = READ_INTERVAL * if messages.is_empty() { 2 } else { 1 };
            reply.send(messages).await;
            sleep(pause).await;
        }
        Ok(())
    }
}

impl Follower {
    async fn read(
        &mut self,
        logs: &Logs,
        cluster: &Cluster,
        app: &str,
    ) -> Result<Vec<Message>, Error> {
        let snapshot = logs.snapshot(cluster).await?;
        if !self
            .snapshot
            .as_ref()
            .is_some_and(|own| Rc::ptr_eq(own, &snapshot))
        {
            let observation = snapshot.app(app);
            let reachable = Vec::from_iter(
                observation
                    .workloads
                    .iter()
                    .filter(|one| one.status.is_reachable()),
            );
            self.segments = logs::segments(cluster, &observation, &reachable).await?;
            self.snapshot = Some(Rc::clone(&snapshot));
        }
        let mut entries = Vec::new();
        for segment in &self.segments {
            // The log of an earlier generation no longer grows.
            if segment.is_own || !self.readers.contains_key(&segment.name) {
                let reader = self.readers.entry(segment.name.clone()).or_default();
                let mut new = reader.read(cluster, segment).await?;
                new.drain(..new.len().saturating_sub(MAX_LINES + 1));
                entries.extend(new.into_iter().map(|entry| (segment, entry)));
            }
        }
        entries.sort_by_key(|(_, entry)| entry.at);
        let skipped = entries
            .drain(..entries.len().saturating_sub(MAX_LINES))
            .count();
        let gap = (skipped > 0).then(|| {
            Message::Note(format!(
                "`homelabctl logs {app}` has the lines before these."
            ))
        });
        let (record, first) = (snapshot.fleet.app(app), self.segments.first());
        let has_replicas = self
            .segments
            .iter()
            .any(|one| Some(&one.place) != first.map(|first| &first.place));
        let message = |(segment, Entry { content, .. }): (&Segment, Entry)| match content {
            Content::Line(line) => {
                // Redact after the escape sequences are gone, because one could stand inside a secret.
                let line = domain_spec::value::output::printable(&String::from_utf8_lossy(&line));
                let line = record
                    .secrets
                    .values()
                    .flatten()
                    .fold(line, |line, secrets| redact(&line, secrets));
                let prefix = has_replicas.then(|| format!("{} | ", segment.place.key()));
                Message::Stdout(prefix.unwrap_or_default() + &reply::text(&line))
            }
            Content::Start { image } => {
                Message::Note(format!("Started with {}.", reply::text(&image)))
            }
            Content::Exit(Some(code)) => Message::Note(format!("Ended with {code}.")),
            Content::Exit(None) => Message::Note("Ended.".to_owned()),
            Content::Gap | Content::Rotation => {
                Message::Note("Some lines may be missing here.".to_owned())
            }
        };
        Ok(gap
            .into_iter()
            .chain(entries.into_iter().map(message))
            .collect())
    }
}

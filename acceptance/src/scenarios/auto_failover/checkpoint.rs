//! Waits until a site answers, and until each of its units would fail over.

use std::collections::BTreeMap;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use jiff::Timestamp;
use serde::Deserialize;
use serde_json::Value;

use super::clients::LAN;
use super::fleet::{DB, PROXY, Unit};
use super::site::Site;
use crate::observer::{Observer, Workload};
use crate::scenarios::moves::database::now;

/// How long the holder records must stay the same. A holder arms again after a voter has rebooted.
const CALM: Duration = Duration::from_secs(6);

/// The record that says which member holds a unit's lease.
#[derive(Debug, PartialEq, Eq, Deserialize)]
pub(super) struct Holder {
    member: String,
    #[serde(default)]
    voters: BTreeMap<String, u64>,
    #[serde(default)]
    fenced: bool,
}

/// Returns the number and the content of a unit's newest holder record.
pub(super) fn holder(observer: &Observer, key: &str) -> Result<(u64, Holder)> {
    let (number, config) = observer.latest_entry("homelab", &format!("holder.{key}"))?;
    let text = config["user.homelab-ops.holder"].as_str();
    Ok((
        number,
        serde_json::from_str(text.context("the profile has no holder")?)?,
    ))
}

/// An armed unit.
#[derive(Debug)]
pub(super) struct Armed {
    pub(super) workload: Workload,
    /// The time of its newest copy.
    pub(super) copied_at: Duration,
}

/// The state of all units at a time when each would fail over.
pub(super) type Checkpoint = BTreeMap<Unit, Armed>;

/// The times without an answer after a fault.
pub(super) struct Outage {
    pub(super) db: Duration,
    pub(super) https: Duration,
}

impl Site {
    /// Returns the only running workload of a unit's app. An offline member may have another one.
    pub(super) fn workload(&self, unit: Unit) -> Result<Workload> {
        let mut workloads = self.observer().workloads(unit.app)?;
        workloads.retain(Workload::is_running);
        match &workloads[..] {
            [only] => Ok(only.clone()),
            others => bail!("{} should have one running workload: {others:?}", unit.app),
        }
    }

    /// Waits until the LAN reaches [`DB`] and the proxy, and returns how long after `since` each did. Asks no member.
    pub(super) fn wait_for_answers(&self, since: Duration) -> Result<Outage> {
        let asked_at = now();
        if self.units.contains(&PROXY) {
            self.eventually("HTTPS answers", || self.browse())?;
        }
        let https = now() - since;
        let db = self.wait_for_write(DB, LAN, asked_at)? - since;
        Ok(Outage { db, https })
    }

    /// Waits until a client has a confirmed write that it sent after `time`. Returns the time of the confirmation.
    pub(super) fn wait_for_write(
        &self,
        unit: Unit,
        client: &str,
        time: Duration,
    ) -> Result<Duration> {
        self.eventually(
            &format!("{} answers the client on {client}", unit.app),
            || {
                self.with_writes(unit, |writes| {
                    Ok(writes
                        .first_after(client, time)
                        .context("no write is confirmed")?
                        .confirmed_at)
                })
            },
        )
    }

    /// Waits until everything answers, all members are back, and each unit has a new copy and is armed.
    pub(super) fn checkpoint(&self) -> Result<Checkpoint> {
        self.wait_for_answers(now())?;
        let checkpoint = self.eventually("each unit would fail over", || {
            let numbers = self.armed_records()?;
            sleep(CALM);
            let units = self
                .units
                .iter()
                .map(|unit| Ok((*unit, self.with_copy(*unit)?)));
            let checkpoint = units.collect::<Result<Checkpoint>>()?;
            ensure!(
                self.armed_records()? == numbers,
                "the holder records keep changing"
            );
            Ok(checkpoint)
        })?;
        for unit in self.databases() {
            self.wait_for_write(unit, &checkpoint[&unit].workload.location, now())?;
        }
        if self.units.contains(&PROXY) {
            self.visit_again()?;
        }
        let places = checkpoint
            .values()
            .map(|Armed { workload, .. }| format!("{} on {}", workload.name, workload.location));
        self.journal
            .note(&format!("Armed: {}.", Vec::from_iter(places).join(", ")));
        Ok(checkpoint)
    }

    /// Checks that the cluster is whole and each unit is armed. Returns the numbers of the holder records.
    fn armed_records(&self) -> Result<Vec<u64>> {
        let observer = self.observer();
        for member in observer.list("/1.0/cluster/members?recursion=1")? {
            ensure!(
                member["status"] == "Online",
                "{} is {}",
                member["server_name"],
                member["status"]
            );
        }
        let agents = observer.workloads("agent")?;
        ensure!(
            agents.len() == 3 && agents.iter().all(Workload::is_running),
            "the agents are {agents:?}"
        );
        let number = |unit: &Unit| {
            let home = observer.only_workload(unit.app)?.location;
            let (number, holder) = holder(&observer, unit.key)?;
            ensure!(
                holder.member == home && !holder.voters.is_empty() && !holder.fenced,
                "{} on {home} is not armed: {holder:?}",
                unit.app
            );
            Ok(number)
        };
        self.units.iter().map(number).collect()
    }

    /// Checks that another member has a copy. That of a database must have writes of the present server.
    fn with_copy(&self, unit: Unit) -> Result<Armed> {
        let workload = self.workload(unit)?;
        let printed = self
            .ctl(&format!("snapshots {} --json --local", unit.argument))?
            .succeeded()?
            .output;
        // Warnings may follow the document.
        let points = serde_json::Deserializer::from_str(&printed)
            .into_iter::<Vec<Value>>()
            .next();
        let points = points
            .and_then(Result::ok)
            .with_context(|| format!("reading {printed}"))?;
        let copy = points
            .iter()
            .find(|point| point["kind"] == "copy" && point["member"] != *workload.location);
        let time = copy.and_then(|copy| copy["at"].as_str());
        let time: Timestamp = time
            .with_context(|| format!("{} has no copy: {printed}", unit.app))?
            .parse()?;
        let copied_at = time.as_duration().unsigned_abs();
        let first = self.with_writes(unit, |writes| {
            writes
                .first_of_newest_server()
                .map(|write| write.confirmed_at)
        });
        ensure!(
            unit == PROXY || first.is_some_and(|first| first < copied_at),
            "the copy of {} from {time} has none of its server's writes",
            unit.app
        );
        Ok(Armed {
            workload,
            copied_at,
        })
    }
}

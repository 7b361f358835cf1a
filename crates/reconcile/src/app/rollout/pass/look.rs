//! What a pass sees of an app: the lists, and the health of the workloads on trial.

use std::collections::{BTreeMap, BTreeSet};

use domain::app::observation::{Observation, Probe};
use domain::app::rollout::{self, PROBE_INTERVAL};
use domain::store::rollout_record::RolloutRecord;
use domain::value::moment::Moment;
use futures_util::stream::{self, StreamExt as _};

use crate::app::preflight;
use crate::app::rollout::{Addresses, CONCURRENT_PROBES, Rollout, busy_instances};
use crate::error::Error;
use crate::health::{self, Asked};
use crate::observe;
use crate::service::Tracker;

/// How often the lists are asked for again that miss an instance which is there.
const LISTS: u32 = 3;

/// The recorded workloads that no list shows and no decision has deleted. The pass would replace them.
fn missed(
    work: &RolloutRecord,
    observation: &Observation,
    pending: &BTreeSet<String>,
) -> Vec<String> {
    let made = work.slots.values().flat_map(|slot| &slot.workloads);
    let is_seen = |name: &String| {
        let mut workloads = observation.workloads.iter();
        workloads.any(|workload| workload.name == *name)
            || observation.unclear.contains(name)
            || observation.foreign.contains_key(name)
            || pending.contains(name)
    };
    let missed = made.filter(|made| !made.pending_delete && !is_seen(&made.name));
    missed.map(|made| made.name.clone()).collect()
}

/// What the lists show of the app.
pub(super) async fn look(
    rollout: &Rollout<'_>,
    ran: &BTreeSet<String>,
    tracker: &mut Tracker,
) -> Result<Observation, Error> {
    let made = rollout.work.slots.values().flat_map(|slot| &slot.workloads);
    let mut made = made.filter(|made| !made.pending_delete);
    // Asked before the list: what is made between the two answers is in one of them.
    let pending = match made.all(|made| ran.contains(&made.name)) {
        true => BTreeSet::new(),
        false => busy_instances(rollout.cluster, &rollout.spec.name, &rollout.work).await?,
    };
    let mut listing = observe::list(rollout.cluster).await?;
    let mut observation = listing.of_app(&rollout.spec.name, &rollout.work);
    for _ in 0..LISTS {
        let missed = missed(&rollout.work, &observation, &pending);
        if !observe::has_any(rollout.cluster, &missed).await? {
            break;
        }
        tokio::time::sleep(PROBE_INTERVAL).await;
        listing = observe::list(rollout.cluster).await?;
        observation = listing.of_app(&rollout.spec.name, &rollout.work);
    }
    preflight::complete(rollout.cluster, rollout.spec, &mut observation).await;
    observation.architecture.clone_from(&rollout.architecture);
    if !rollout.spec.volumes.is_empty() {
        observation.volumes = observe::volumes(rollout.cluster, &rollout.spec.name).await?;
        // Where no pool is declared any will do; but a copy in another one is a backup, and no data.
        observation.volumes.sort_by_key(|seen| {
            let declared = rollout.spec.volumes.get(&seen.volume);
            let pool = declared.and_then(|declared| rollout.cluster.pool_of(declared));
            pool != Some(seen.pool.as_str())
        });
    }
    if domain::app::preflight::is_exclusive(rollout.spec) {
        let facts = preflight::facts(rollout.cluster).await?;
        observation.occupied =
            domain::app::preflight::occupied_members(rollout.spec, &facts, &observation);
    }
    observation.pending = pending;
    let app = (rollout.spec, &rollout.work);
    observation.service_state =
        Box::pin(tracker.observe(rollout.cluster, app, &listing, &observation)).await?;
    Ok(observation)
}

/// Checks the health of the workloads on trial. The result omits those for which Incus did not answer.
pub(super) async fn ask(
    rollout: &Rollout<'_>,
    observation: &Observation,
    now: Moment,
) -> (BTreeMap<String, Probe>, Addresses) {
    let on_trial: Vec<Asked> = rollout::to_probe(rollout.spec, observation, &rollout.work, now)
        .into_iter()
        .map(|workload| Asked::new(workload, observation))
        .collect();
    let ask = |asked: Asked| async move {
        let check = &rollout.spec.health.check;
        let probe = health::probe(rollout.cluster, &asked, check, &rollout.secrets).await;
        Some((asked, probe?))
    };
    let asked = stream::iter(on_trial.into_iter().map(ask)).buffer_unordered(CONCURRENT_PROBES);
    let answers: Vec<_> = asked.filter_map(core::future::ready).collect().await;
    let seen = answers
        .iter()
        .filter_map(|(asked, _)| Some((asked.name.clone(), asked.addresses.get()?.clone())));
    let addresses = seen.collect();
    (
        answers
            .into_iter()
            .map(|(asked, probe)| (asked.name, probe))
            .collect(),
        addresses,
    )
}

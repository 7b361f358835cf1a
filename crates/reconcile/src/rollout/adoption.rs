//! Adopts existing instances before the rollout begins, by writing the app's config keys to them. The instances stay in
//! `spec.adopts` until the app is fully created, so the next apply can continue an interrupted adoption.

use domain_fleet::store::rollout_record::RolloutRecord;
use domain_spec::app::{AppSpec, key};
use domain_workloads::adoption::{self, Adoption, KeyUpdate};
use incus::instance;

use crate::clock;
use crate::error::{Error, RolloutError, StoreError};
use crate::observe::{self, Listing};
use crate::rollout::Rollout;

/// Adopts the instances that the spec names. Writes their names to the rollout record first, and then changes only
/// their config keys. Safe to repeat after an interruption.
pub(crate) async fn run(rollout: &mut Rollout<'_>) -> Result<(), Error> {
    let (cluster, spec) = (rollout.cluster(), rollout.spec);
    if spec.adopts.is_empty() {
        return Ok(());
    }
    let listing = observe::list(cluster).await?;
    let Adoption {
        rollout_record,
        stamps,
    } = decide(spec, &listing, &rollout.rollout_record)?;
    match rollout.record(rollout_record).await {
        // The rollout of an older revision has just written the rollout record. Read the record again and retry.
        Err(Error::Store(StoreError::RecordTaken { .. })) => {
            rollout.catch_up().await?;
            let again = decide(spec, &listing, &rollout.rollout_record)?;
            rollout.record(again.rollout_record).await?;
        }
        recorded => recorded?,
    }
    for stamp in &stamps {
        let keys = keys(stamp);
        let request =
            instance::patch_config(&cluster.project, &stamp.name, &keys, &stamp.description);
        rollout.fence().send(request).await?;
    }
    Ok(())
}

fn decide(
    spec: &AppSpec,
    listing: &Listing,
    rollout_record: &RolloutRecord,
) -> Result<Adoption, Error> {
    let machine = listing.standalone.as_deref();
    let found = adoption::find_adoptable(&spec.name, &spec.adopts, &listing.instances);
    let decided = found
        .and_then(|found| adoption::decide(spec, &found, machine, rollout_record, clock::now()));
    decided.map_err(|refused| {
        Error::Rollout(RolloutError::Adoption {
            app: spec.name.clone(),
            refused,
        })
    })
}

fn keys(stamp: &KeyUpdate) -> std::collections::BTreeMap<String, String> {
    let mut keys = stamp.keys.clone();
    let since = clock::rfc3339(stamp.healthy_since);
    keys.insert(key::HEALTHY_SINCE.to_owned(), since);
    keys
}

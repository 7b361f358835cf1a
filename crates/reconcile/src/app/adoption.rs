//! Adoption: the keys of instances that were made by hand, before their app's rollout begins.
//!
//! Before: the provider has published the app with their names. After: `rollout/pass.rs` finds them as workloads.
//! `domain::app::adoption` decides; here it is recorded, and then written. A cut-off is taken up by the next apply, since the
//! names stay published until the app's create is finished (docs/decisions/ownership.md).

use domain::app::adoption::{self, Adoption, KeyUpdate};
use domain::app::spec::{AppSpec, key};
use domain::store::rollout_record::RolloutRecord;
use incus::instance;

use crate::app::rollout::Rollout;
use crate::context::clock;
use crate::error::Error;
use crate::observe::{self, Listing};

/// Takes over what the declaration names.
///
/// # Guarantees
/// The record names the instances before they get their keys, and only their keys are written: none is started, stopped
/// or changed otherwise. It may run again after any interruption.
///
/// # Errors
/// [`Error::Adoption`] if one cannot be taken over any more; [`Error::Overtaken`] if another executor was faster.
pub(crate) async fn run(rollout: &mut Rollout<'_>) -> Result<(), Error> {
    let (cluster, spec) = (rollout.cluster(), rollout.spec);
    if spec.adopts.is_empty() {
        return Ok(());
    }
    let listing = observe::list(cluster).await?;
    let Adoption { work, stamps } = decide(spec, &listing, &rollout.work)?;
    match rollout.record(work).await {
        // An executor of an older revision was faster, and stops there.
        Err(Error::RecordTaken { .. }) => {
            rollout.catch_up().await?;
            let again = decide(spec, &listing, &rollout.work)?;
            rollout.record(again.work).await?;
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

fn decide(spec: &AppSpec, listing: &Listing, work: &RolloutRecord) -> Result<Adoption, Error> {
    let machine = listing.standalone.as_deref();
    let found = adoption::find_adoptable(&spec.name, &spec.adopts, &listing.instances);
    let decided =
        found.and_then(|found| adoption::decide(spec, &found, machine, work, clock::now()));
    decided.map_err(|refused| Error::Adoption {
        app: spec.name.clone(),
        refused,
    })
}

fn keys(stamp: &KeyUpdate) -> std::collections::BTreeMap<String, String> {
    let mut keys = stamp.keys.clone();
    let since = clock::rfc3339(stamp.healthy_since);
    keys.insert(key::HEALTHY_SINCE.to_owned(), since);
    keys
}

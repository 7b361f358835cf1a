//! Computes the rollout steps that `tofu plan` would show.

use std::path::Path;

use domain_spec::app::AppSpec;
use domain_workloads::rollout::{Inputs, forecast};
use reconcile::error::Error;
use reconcile::{clock, image, observe, store};

use crate::process::cluster;

/// Returns the planned steps, worded as in a rollout record.
pub(crate) async fn plan(socket: &Path, spec: &AppSpec) -> Result<Vec<String>, Error> {
    let cluster = &cluster(socket);
    let rollout_record = store::read_fleet(cluster)
        .await?
        .app(&spec.name)
        .rollout_record;
    let digest = image::resolve(cluster, spec).await?;
    let mut spec = spec.clone();
    spec.image.digest = Some(digest);
    let mut observation = observe::list(cluster)
        .await?
        .of_app(&spec.name, &rollout_record);
    observation.volumes = observe::volumes(cluster, &spec.name).await?;
    let steps = forecast::steps(&Inputs::new(
        &spec,
        &observation,
        &rollout_record,
        clock::now(),
    ));
    // Planned steps can end in " from IMAGE", but steps in a rollout record don't. Cut that suffix off.
    let recorded = |step: &String| step.split(" from ").next().map(str::to_owned);
    Ok(steps.iter().filter_map(recorded).collect())
}

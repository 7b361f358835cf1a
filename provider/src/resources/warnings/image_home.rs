//! Warns about apps and jobs that don't get the `HOME` of their image.

use core::time::Duration;

use domain_fleet::observation::index;
use domain_spec::app::AppSpec;
use domain_spec::app::oci::home;
use reconcile::cluster::Cluster;
use reconcile::image;
use tfplugin::{Diagnostics, Value};
use tokio::time::timeout;

use super::look;
use crate::diagnose;
use crate::resources::app::model::{declared, secrets};
use crate::session::Session;

/// How long a plan waits for the registry. It then leaves the warning out.
const TIME_LIMIT: Duration = Duration::from_secs(5);

pub(crate) async fn of_app(session: &Session, config: &Value) -> Diagnostics {
    let find = async {
        let spec = declared(config)
            .spec()
            .ok()
            .filter(|spec| leaves_home_open(spec, config))?;
        let (cluster, look) = look(session).await?;
        let published = look.fleet.apps.get(&spec.name)?.spec()?;
        let workloads = index::configs_of_app(&spec.name, &look.listing.instances);
        if home::earlier_choice(Some(published), &workloads, false)? {
            return None;
        }
        home::app_warning(&with_home(&cluster, published).await?, &workloads)
    };
    diagnose::warnings(Box::pin(find).await.as_slice())
}

/// `spec` is the declared container of the job.
pub(crate) async fn of_job(session: &Session, spec: &AppSpec, config: &Value) -> Diagnostics {
    let find = async {
        if !leaves_home_open(spec, config) {
            return None;
        }
        let (cluster, look) = look(session).await?;
        let entry = look.fleet.jobs.get(&spec.name)?.live_entry()?;
        let published = entry
            .spec
            .as_ref()?
            .container()
            .filter(|one| !one.image.passes_home)?;
        home::job_warning(&with_home(&cluster, published).await?)
    };
    diagnose::warnings(Box::pin(find).await.as_slice())
}

fn leaves_home_open(spec: &AppSpec, config: &Value) -> bool {
    spec.image.is_oci() && !home::is_declared(spec) && !secrets(config).shared.contains_key("HOME")
}

/// Adds the value that an earlier release has not stored. Later plans find it in the cache on disk.
async fn with_home(cluster: &Cluster, published: &AppSpec) -> Option<AppSpec> {
    let mut spec = published.clone();
    if spec.image.config.as_ref()?.lacks_home() {
        let read = image::config(cluster, published, published.image.digest.as_ref()?);
        spec.image.config = timeout(TIME_LIMIT, read).await.ok()?.ok()?;
    }
    Some(spec)
}

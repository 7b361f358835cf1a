//! Warns about apps and jobs that don't get the `HOME` of their image.

use domain_fleet::observation::index;
use domain_spec::app::AppSpec;
use domain_spec::app::oci::home;
use tfplugin::{Diagnostics, Value};

use super::look;
use crate::diagnose;
use crate::resources::app::model::{declared, secrets};
use crate::session::Session;

pub(crate) async fn of_app(session: &Session, config: &Value) -> Diagnostics {
    let find = async {
        let spec = declared(config)
            .spec()
            .ok()
            .filter(|spec| leaves_home_open(spec, config))?;
        let (_, look) = look(session).await?;
        let published = look.fleet.apps.get(&spec.name)?.spec()?;
        let workloads = index::configs_of_app(&spec.name, &look.listing.instances);
        if home::earlier_choice(Some(published), &workloads, false)? {
            return None;
        }
        home::app_warning(published, &workloads)
    };
    diagnose::warnings(Box::pin(find).await.as_slice())
}

/// `spec` is the declared container of the job.
pub(crate) async fn of_job(session: &Session, spec: &AppSpec, config: &Value) -> Diagnostics {
    let find = async {
        if !leaves_home_open(spec, config) {
            return None;
        }
        let (_, look) = look(session).await?;
        let entry = look.fleet.jobs.get(&spec.name)?.live_entry()?;
        let published = entry
            .spec
            .as_ref()?
            .container()
            .filter(|one| !one.image.passes_home)?;
        home::job_warning(published)
    };
    diagnose::warnings(Box::pin(find).await.as_slice())
}

fn leaves_home_open(spec: &AppSpec, config: &Value) -> bool {
    spec.image.is_oci() && !home::is_declared(spec) && !secrets(config).shared.contains_key("HOME")
}

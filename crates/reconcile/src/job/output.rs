//! Reads the output of a run, and stores the last part in the fleet project, because the run's container is deleted
//! afterwards.

use domain_fleet::job::record::{Output, Run};
use domain_fleet::store::Fleet;
use domain_spec::app::secret::redact;
use incus::instance;

use super::exec;
use crate::cluster::Cluster;
use crate::error::Error;
use crate::logs;
use crate::store::note;

/// Returns the output of a run that has not been cleaned up, with secrets redacted. Returns `None` if there is none to
/// read.
pub async fn current_output(
    cluster: &Cluster,
    fleet: &Fleet,
    name: &str,
    run: &Run,
) -> Result<Option<Output>, Error> {
    // Read more than we keep, so that redaction doesn't miss a secret that is cut in half.
    let text = match run.exec {
        Some(_) => exec::output(cluster, run, 2 * Output::LIMIT).await?,
        None => of_container(cluster, run).await?,
    };
    let own = fleet.jobs.get(name).and_then(|job| job.secrets.as_ref());
    let app = run.exec.as_ref().and_then(|(app, _)| fleet.apps.get(app));
    let secrets = app
        .into_iter()
        .flat_map(|app| app.secrets.values().flatten())
        .chain(own);
    Ok(text.map(|text| {
        Output::new(
            run.number,
            &secrets.fold(text, |text, secrets| redact(&text, secrets)),
        )
    }))
}

async fn of_container(cluster: &Cluster, run: &Run) -> Result<Option<String>, Error> {
    if let Some(kept) = logs::last_output(cluster, &run.instance).await? {
        return Ok(Some(kept));
    }
    match cluster
        .client
        .send(instance::console_log(&cluster.project, &run.instance))
        .await
    {
        // Incus returns 500 for the console of a container that has a kept log but has not begun to write it.
        Err(error) if error.is_not_found() || error.status() == Some(500) => Ok(None),
        console => Ok(Some(console?)),
    }
}

pub(super) async fn save(
    cluster: &Cluster,
    fleet: &Fleet,
    name: &str,
    run: &Run,
) -> Result<(), Error> {
    let job = fleet.jobs.get(name);
    let Some(job) = job.filter(|_| run.started_at.is_some() && fleet.has_job(name)) else {
        return Ok(());
    };
    match current_output(cluster, fleet, name, run).await? {
        Some(output) => {
            let output = output.after(job.output.as_ref(), &job.runs);
            note::write(cluster, name, &output).await
        }
        None => Ok(()),
    }
}

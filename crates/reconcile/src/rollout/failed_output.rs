//! Reads the output of a failed workload, and stores its tail in the fleet project. That copy is only for display, so
//! write errors are ignored.

use domain_fleet::store::failed_output::FailedOutput;
use domain_spec::app::AppSpec;
use domain_spec::app::oci::exit;
use domain_spec::app::secret::redact;
use incus::instance;

use crate::clock;
use crate::cluster::Cluster;
use crate::error::Error;
use crate::logs::{last_output, lxc, tail};
use crate::rollout::execute::Template;
use crate::store::{AppRecord, note};

/// Stores and returns the output of the workload `name`, without secrets. `never_ran` says that its start has failed.
pub(crate) async fn keep(
    template: &Template<'_>,
    name: &str,
    never_ran: bool,
) -> Result<String, Error> {
    let (cluster, spec) = (template.fence.cluster(), template.spec);
    // Redact before truncating, because `redact` would miss a secret that is cut in half.
    let output = redact(
        &read(cluster, spec, name, never_ran).await?,
        &template.render.secrets,
    );
    if template.fence.check_role().await.is_ok() {
        let kept = FailedOutput::new(name, clock::now(), &output);
        let _ = note::write(cluster, spec.name.as_str(), &kept).await;
    }
    Ok(output)
}

pub(crate) async fn delete(cluster: &Cluster, app: &str, record: &AppRecord) {
    if record.failed_output.is_some() {
        let _ = Box::pin(note::delete::<FailedOutput>(cluster, app)).await;
    }
}

async fn read(
    cluster: &Cluster,
    spec: &AppSpec,
    name: &str,
    never_ran: bool,
) -> Result<String, Error> {
    // Incus may report a successful start while LXC is aborting it.
    let log = if never_ran || spec.image.is_oci() {
        lxc::of_start(cluster, name, spec.workload.kind).await?
    } else {
        String::new()
    };
    // Skip the console, because any output there is from an earlier start.
    if exit::has_failed_to_start(&log) {
        return Ok(exit::start_errors(&log));
    }
    let output = match last_output(cluster, name).await? {
        Some(output) => Ok(output),
        None => match cluster
            .client
            .send(instance::console_log(&cluster.project, name))
            .await
        {
            Err(error) if error.is_not_found() => Ok(String::new()),
            output => output,
        },
    };
    // If a program exits at once, the start log may show a misleading device error, while the console shows the cause.
    if never_ran && output.iter().all(|text| tail(text).is_empty()) {
        return Ok(exit::start_errors(&log));
    }
    Ok(output?)
}

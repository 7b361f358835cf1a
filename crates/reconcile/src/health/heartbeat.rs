//! The health check that reads the modification time of a heartbeat file. It uses the Incus file API, so it needs no
//! route to the workload and no program inside it.

use domain_fleet::observation::Probe;
use domain_fleet::observation::heartbeat::check;
use domain_spec::value::moment::Moment;
use incus::file::{self, Age};

use super::{ProbeTarget, running};
use crate::clock;
use crate::cluster::Cluster;

pub(super) async fn file(cluster: &Cluster, target: &ProbeTarget, path: &str) -> Option<Probe> {
    let name = target.name.as_str();
    // Check first that the workload runs, because the heartbeat file of a just stopped workload still looks fresh.
    if let Err(why) = running(cluster, target).await? {
        return Some(Probe::Unhealthy(why));
    }
    let answer = cluster
        .client
        .send(file::age(&cluster.project, name, path))
        .await;
    let age = match answer {
        Ok(age) => age,
        Err(error) if error.is_not_found() => {
            let why = format!("there is no file {path} in {name}");
            return Some(Probe::Unhealthy(why));
        }
        Err(_) => return None,
    };
    Some(match fault(&age, target.started_at) {
        None => Probe::Healthy,
        Some(why) => Probe::Unhealthy(format!("the file {path} of {name} {why}")),
    })
}

/// Returns why the heartbeat file fails the check. Takes the current time from the response of Incus, if possible.
fn fault(age: &Age, started_at: Option<Moment>) -> Option<String> {
    if matches!(age.kind.as_str(), "directory" | "symlink") {
        return Some(format!("is a {}, not a file", age.kind));
    }
    let Some(written_at) = age.written_at else {
        return Some("does not say when it was written".to_owned());
    };
    let moment = |at: jiff::Timestamp| Moment(at.as_millisecond());
    let now = age.read_at.map_or_else(clock::now, moment);
    let lapse = check(moment(written_at), started_at, now).err()?;
    Some(lapse.to_string())
}

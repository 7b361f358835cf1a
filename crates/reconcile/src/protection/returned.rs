//! Cleans up on a member that has returned after a failover: removes the old workloads, and keeps their data.

use domain_fleet::observation::{Observation, Power};
use domain_fleet::store::Progress;
use domain_fleet::store::history::EventKind;
use domain_fleet::unit::Unit;
use domain_protection::old_workload::Successor;
use domain_workloads::service::routes;

use super::{old_workload, record};
use crate::context::Context;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::protection::moves;
use crate::store::history;
use crate::volume::copies;
use crate::{observe, service};

pub(crate) async fn run(context: &Context, unit: &Unit) -> Result<(), Error> {
    let (cluster, fence) = (&context.cluster, &Fence::new(context));
    let site = moves::site(cluster, unit).await?;
    let returned = site
        .fleet
        .data_of(unit)
        .map(|record| Vec::from_iter(record.returned(&site.members).cloned()));
    for stale in returned.unwrap_or_default() {
        let event = |kind, text: String| context.author().event(kind, unit.to_string(), text);
        let listing = observe::list(cluster).await?;
        for instance in &listing.instances {
            let mut apps = stale.workloads.iter();
            let owner = apps.find(|(_, names)| names.contains(&instance.name));
            let Some((app, _)) = owner else {
                continue;
            };
            if instance.power == Power::Running {
                let text = format!(
                    "its old workload {} was running on {} after the failover",
                    instance.name, stale.member
                );
                history::add(
                    cluster,
                    event(EventKind::Failure, text)
                        .because("what it has written is only in the rescue volume"),
                )
                .await;
            }
            let record = &site.fleet.app(app);
            let observation = &listing.of_app(app, &record.rollout_record);
            let (app, name) = ((app.as_str(), record), &instance.name);
            Box::pin(old_workload::remove(
                fence,
                app,
                observation,
                name,
                Successor::Exists,
            ))
            .await?;
        }
        for app in stale.workloads.keys() {
            if site.fleet.app(app).progress() == Progress::Gone {
                delete_service(fence, app).await?;
            }
        }
        if !site.fleet.jobs.is_empty() {
            crate::job::delete_leftovers(context).await?;
        }
        for rename in stale.renames(unit, &site) {
            copies::rename(fence, &rename).await?;
            let text = format!(
                "keeps its old data as {}/{} on {}",
                rename.volume.pool, rename.name, stale.member
            );
            history::add(cluster, event(EventKind::Restore, text)).await;
        }
        record::update(context, unit, |record| {
            record.stale.retain(|other| other.id != stale.id)
        })
        .await?;
    }
    Ok(())
}

/// Deletes the forwards and the bridge of an app that was destroyed while the member was off.
async fn delete_service(fence: &Fence<'_>, app: &str) -> Result<(), Error> {
    let cluster = fence.cluster();
    let network = service::network(cluster, &*observe::list(cluster).await?).await?;
    let observation = Observation {
        service_state: Some(service::of_app(network, &cluster.project, app)),
        ..Observation::default()
    };
    service::forward(fence, app, &routes::removals(&observation), false).await?;
    service::bridge::delete(cluster, app).await;
    Ok(())
}

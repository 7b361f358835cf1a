//! Reads and changes the IncusOS settings of a member.

use core::time::Duration;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

use domain_fleet::member::os::{OsSettings, Section};
use domain_machines::member::observation::Member;
use domain_machines::member::os_change::{SectionChange, incus_application, interrupts_network};
use incus::{os, server};
use tokio::time::{sleep, timeout};

use crate::cluster::Cluster;
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::error::Error;

/// Incus waits up to five minutes for its running operations before it stops.
const RESTART_TIMEOUT: Duration = Duration::from_secs(7 * 60);

/// Adds the settings in `sections` to `member`.
pub(super) async fn observe(
    cluster: &Cluster,
    member: &mut Member,
    sections: BTreeSet<Section>,
) -> Result<(), Error> {
    let Some(server) = member.server.as_mut().filter(|server| server.incusos) else {
        return Ok(());
    };
    for section in sections {
        if let Some(document) = cluster
            .client
            .send(os::system(section.as_str()).target(&member.name))
            .await?
        {
            server.os.read(section, &document["config"]);
        }
    }
    Ok(())
}

pub(super) async fn write(
    fence: Fence<'_>,
    member: &str,
    section: Section,
    settings: &OsSettings,
) -> Result<(), Error> {
    let (cluster, name) = (fence.cluster(), section.as_str());
    if interrupts_network(section) {
        crate::service::hand_over(cluster, Some(member), None).await;
    }
    let must_restart = AtomicBool::new(false);
    let build = || async {
        let document = cluster.client.send(os::system(name).target(member)).await?;
        Ok(document.map(|document| {
            let change = SectionChange::new(settings, section, &document["config"]);
            must_restart.fetch_or(change.restarts_incus, Ordering::Relaxed);
            os::replace_system(name, &change.config).target(member)
        }))
    };
    let written = fence.send_built(build).await.map(drop);
    // Also restart if the response was lost, which a network change can cause. The next pass would see no difference,
    // and so would not restart Incus.
    if must_restart.into_inner() && written.as_ref().err().is_none_or(Error::is_interrupted) {
        retry_transient(|| restart_incus(&fence, member)).await?;
    }
    written
}

/// Restarts Incus on the member. Waits until it is back, so that only one member is down at a time.
async fn restart_incus(fence: &Fence<'_>, member: &str) -> Result<(), Error> {
    let client = &fence.cluster().client;
    let pid = || async {
        client
            .send(server::get().target(member))
            .await
            .map(|server| server.environment.server_pid)
    };
    let applications = client.send(os::applications().target(member)).await?;
    let Some(incus) = incus_application(applications.into_iter().flatten()) else {
        return Ok(());
    };
    let before = pid().await?;
    fence
        .send(os::restart_application(&incus).target(member))
        .await?;
    let restarted = async {
        while !pid().await.is_ok_and(|pid| pid != before) {
            sleep(super::pass::PAUSE).await;
        }
    };
    timeout(RESTART_TIMEOUT, restarted).await.map_err(|_| Error::refused(format!("Incus on {member} has not restarted with its new proxy setting. Run `homelabctl reboot {member}`")))
}

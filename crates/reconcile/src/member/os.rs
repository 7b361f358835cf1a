//! Reads and changes the IncusOS settings of a member.

use std::collections::BTreeSet;

use domain::member::observation::Member;
use domain::member::os::{OsSettings, Section};
use incus::os;

use crate::cluster::Cluster;
use crate::context::fence::Fence;
use crate::error::Error;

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

/// IncusOS replaces a whole section, so this reads the section and changes only the declared values.
pub(super) async fn write(
    fence: Fence<'_>,
    member: &str,
    section: Section,
    settings: &OsSettings,
) -> Result<(), Error> {
    let (cluster, name) = (fence.cluster(), section.as_str());
    if section == Section::Network {
        // IncusOS creates its interfaces again.
        crate::service::hand_over(cluster, Some(member), None).await;
    }
    let build = || async {
        let document = cluster.client.send(os::system(name).target(member)).await?;
        Ok(document.map(|mut document| {
            let mut config = document["config"].take();
            settings.write(section, &mut config);
            os::replace_system(name, &config).target(member)
        }))
    };
    fence.send_built(build).await.map(drop)
}

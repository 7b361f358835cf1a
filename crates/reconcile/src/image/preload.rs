//! Unpacks the images of a unit (an app, or a stack with its apps) on another member, before a move or a failover needs
//! them there.

use std::collections::BTreeSet;

use domain_fleet::helper::Helper;
use domain_fleet::observation::BASE_IMAGE;
use domain_fleet::site::Site;
use domain_fleet::volume_copy::{DATA_OF, Role, VolumeCopy};
use domain_spec::service::stable_hash;
use domain_workloads::unpack;
use incus::instance::{self, InstancePost, Source};

use crate::context::fence::Fence;
use crate::error::{Error, ignore_not_found};
use crate::observe;

/// Creates and deletes an instance on `copy.to` for each image that the unit runs, because Incus has no request that
/// only unpacks an image.
///
/// Skips the images in `unpacked`. Returns the unit's images that the member has now, each as `POOL/FINGERPRINT`.
pub(crate) async fn preload(
    fence: &Fence<'_>,
    site: &Site,
    (copy, role): (&VolumeCopy, Role),
    unpacked: &BTreeSet<String>,
) -> Result<BTreeSet<String>, Error> {
    let (cluster, mut done) = (fence.cluster(), BTreeSet::new());
    // A move uses its own name, because the preload instance of a scheduled copy to the standby may still exist.
    let suffix = if role == Role::Copy { " move" } else { "" };
    let name = format!(
        "homelab-preload-{:08x}",
        stable_hash(&format!("{} {}{suffix}", copy.owner, copy.to))
    );
    let delete = || fence.finish(instance::delete(&cluster.project, &name));
    let listing = observe::known_list(cluster).await?;
    let listed = |name: &str| listing.instances.iter().find(|one| one.name == name);
    // An interrupted attempt may have left the instance behind.
    if listed(&name).is_some() {
        ignore_not_found(delete().await)?;
    }
    for (app, observation) in site
        .apps
        .iter()
        .filter(|(_, observation)| observation.kept.is_empty())
    {
        let image = observation
            .workloads
            .last()
            .and_then(|one| listed(&one.name)?.config.as_ref()?.get(BASE_IMAGE));
        let record = site.fleet.app(app);
        let (Some(image), Some(info), Some(spec)) = (image, record.resume_info(), record.spec())
        else {
            continue;
        };
        let pool = unpack::declared_root_pool(spec, &site.facts);
        let pool = pool.as_ref().unwrap_or(&info.storage_pool);
        let key = format!("{pool}/{image}");
        if unpacked.contains(&key) || done.contains(&key) {
            done.insert(key);
            continue;
        }
        let root = [("type", "disk"), ("path", "/"), ("pool", pool)]
            .map(|(key, value)| (key.to_owned(), value.to_owned()));
        let post = InstancePost {
            description: Helper::Unpack.description(app),
            r#type: spec.workload.kind.instance_type().to_owned(),
            config: [(DATA_OF.to_owned(), copy.owner.clone())].into(),
            devices: [("root".to_owned(), root.into())].into(),
            profiles: Some(Vec::new()),
            ..InstancePost::new(&name, Source::Fingerprint(image.clone()))
        };
        // A failure is only logged, because the app also starts without the preload. For example, a project's limits
        // may refuse the instance.
        match fence
            .finish(instance::create(&cluster.project, &post).target(&copy.to))
            .await
        {
            Ok(_) => {
                delete().await?;
                done.insert(key);
            }
            Err(error) => tracing::warn!(
                "member {} has not unpacked the image of app {app}: {}",
                copy.to,
                error.describe()
            ),
        }
    }
    Ok(done)
}

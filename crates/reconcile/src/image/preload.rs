//! Brings the images of a unit to another member before a move or a failover needs them there.

use domain::app::observation::BASE_IMAGE;
use domain::helper::Helper;
use domain::moves::Site;
use domain::service::stable_hash;
use domain::volume_copy::{DATA_OF, VolumeCopy};
use incus::instance::{self, InstancePost, Source};

use crate::context::fence::Fence;
use crate::error::Error;
use crate::observe;

/// Creates and deletes an instance of each running image on `copy.to`. Incus has no request that only unpacks an image.
pub(crate) async fn preload(
    fence: &Fence<'_>,
    site: &Site,
    copy: &VolumeCopy,
) -> Result<(), Error> {
    let cluster = fence.cluster();
    let name = format!(
        "homelab-preload-{:08x}",
        stable_hash(&format!("{} {}", copy.owner, copy.to))
    );
    let delete = || fence.finish(instance::delete(&cluster.project, &name));
    let listing = observe::list(cluster).await?;
    let listed = |name: &str| listing.instances.iter().find(|one| one.name == name);
    // An interrupted attempt may have left the instance behind.
    if listed(&name).is_some() {
        delete().await?;
    }
    for (app, seen) in &site.apps {
        let image = seen
            .workloads
            .last()
            .and_then(|one| listed(&one.name)?.config.as_ref()?.get(BASE_IMAGE));
        let record = site.fleet.app(app);
        let (Some(image), Some(info), Some(spec)) = (image, record.resume_info(), record.spec())
        else {
            continue;
        };
        // A new set of copies may be on a new machine with an old name.
        let state = (copy.id.clone(), image.clone());
        if cluster.reads.preloaded.lock().await.get(app) == Some(&state) {
            continue;
        }
        let root = [
            ("type", "disk"),
            ("path", "/"),
            ("pool", &info.storage_pool),
        ]
        .map(|(key, value)| (key.to_owned(), value.to_owned()));
        let post = InstancePost {
            description: Helper::Unpack.description(app),
            r#type: spec.workload.kind.instance_type().to_owned(),
            config: [(DATA_OF.to_owned(), copy.owner.clone())].into(),
            devices: [("root".to_owned(), root.into())].into(),
            profiles: Some(Vec::new()),
            ..InstancePost::new(&name, Source::Fingerprint(image.clone()))
        };
        // The app also starts without this, for example in a project whose limits refuse the instance.
        match fence
            .finish(instance::create(&cluster.project, &post).target(&copy.to))
            .await
        {
            Ok(_) => {
                delete().await?;
                cluster
                    .reads
                    .preloaded
                    .lock()
                    .await
                    .insert(app.clone(), state);
            }
            Err(error) => tracing::warn!(
                "member {} has not unpacked the image of app {app}: {}",
                copy.to,
                error.describe()
            ),
        }
    }
    Ok(())
}

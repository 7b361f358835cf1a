//! Reads the pool of the project's cluster, and the settings of the images. A conversion also works without either.

use std::collections::BTreeSet;
use std::error::Error;
use std::io::{self, Write as _};
use std::path::Path;
use std::time::Duration;

use convert::compose::Destination;
use domain_fleet::volume_copy::is_copy_on_write;
use domain_spec::app::AppType;
use domain_spec::app::declared::{Declared, DeclaredImage};
use domain_spec::image::ImageConfig;
use domain_spec::value::given::Given;
use futures_util::{StreamExt as _, stream};
use reconcile::cluster::Cluster;
use reconcile::image;
use reconcile::observe::facts;
use tokio::time::{sleep, timeout};

use crate::output::plain;

const CLUSTER_TIMEOUT: Duration = Duration::from_secs(30);
/// The limit for all images together.
const IMAGES_TIMEOUT: Duration = Duration::from_secs(120);
const PARALLEL_IMAGES: usize = 8;

/// Says on stderr what it waits for, followed by `hint`, and what it could not read.
pub(crate) fn read(
    project: &Path,
    images: BTreeSet<String>,
    hint: &str,
) -> io::Result<Destination> {
    let mut destination = Destination::default();
    if images.is_empty() {
        return Ok(destination);
    }
    writeln!(
        io::stderr(),
        "Reading the storage pool and the settings of the images.{hint}"
    )?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    if let Err(error) = runtime.block_on(fill(&mut destination, project, &images)) {
        let missing = images.len() - destination.images.len();
        writeln!(
            io::stderr(),
            "Warning: the converter has not read {missing} of {} images: {}.",
            images.len(),
            plain(&crate::describe(&*error))
        )?;
    }
    // A lookup of a host name may still wait.
    runtime.shutdown_background();
    Ok(destination)
}

/// Reads all that it can, and returns the first error.
async fn fill(
    destination: &mut Destination,
    project: &Path,
    images: &BTreeSet<String>,
) -> Result<(), Box<dyn Error>> {
    // The plan reads the same cache, so a registry counts each image once.
    let cluster = &crate::fleet::cluster_of(project)?.with_image_cache(image::cache_folder());
    let facts = timeout(CLUSTER_TIMEOUT, facts::known(cluster))
        .await
        .or(Err("Incus doesn't answer"))??;
    destination.is_cluster = Some(facts.groups.is_some());
    let pool = facts.pools.get(&facts.storage_pool);
    destination.has_cheap_snapshots = pool.map(|pool| is_copy_on_write(&pool.driver));
    let answers: Vec<_> = stream::iter(images)
        .map(|reference| async move { (reference, config(cluster, reference).await) })
        .buffer_unordered(PARALLEL_IMAGES)
        .take_until(sleep(IMAGES_TIMEOUT))
        .collect()
        .await;
    let mut failure = (answers.len() < images.len()).then(|| "a registry doesn't answer".into());
    for (reference, answer) in answers {
        match answer {
            Ok(config) => destination.images.extend([(reference.clone(), config)]),
            Err(error) => failure = failure.or(Some(error)),
        }
    }
    failure.map_or(Ok(()), Err)
}

async fn config(cluster: &Cluster, reference: &str) -> Result<ImageConfig, Box<dyn Error>> {
    let known = |text: &str| Given::Known(text.to_owned());
    let app = Declared {
        name: known("app"),
        r#type: known(AppType::GenericExclusive.name()),
        replicas: known("1"),
        image: Given::Known(DeclaredImage {
            reference: known(reference),
            ..DeclaredImage::default()
        }),
        ..Declared::default()
    };
    let spec = app
        .spec()
        .map_err(|_| "the name of an image is not valid")?;
    let digest = image::resolve(cluster, &spec).await?;
    let config = image::config(cluster, &spec, &digest).await?;
    Ok(config.unwrap_or_default())
}

//! What the stories declare, and the images for it.

use std::path::Path;
use std::time::Duration;

use domain::app::spec::{AppSpec, AppType, Replicas};

use crate::fixtures::{declare, give_aliases};
use crate::process::cluster;
use crate::story::{BAD, GOOD, Kind, Wish};

pub(crate) const APP: &str = "web";

/// Uploads the images that are not there.
pub(crate) async fn give_images(socket: &Path) {
    give_aliases(&cluster(socket).client, &[&GOOD[..], &BAD].concat()).await;
}

pub(crate) fn spec(kind: Kind, wish: Wish) -> AppSpec {
    let (r#type, replicas) = match kind {
        Kind::Stateless => (AppType::GenericStateless, Replicas::Count(wish.replicas)),
        Kind::Exclusive => (AppType::GenericExclusive, Replicas::Count(wish.replicas)),
        Kind::PerNode => (AppType::GenericStateless, Replicas::PerNode),
    };
    let mut spec = declare(APP, r#type, replicas, wish.image);
    spec.health.min_healthy_time = Duration::from_secs(5);
    spec.health.healthy_deadline = Duration::from_secs(60);
    spec
}

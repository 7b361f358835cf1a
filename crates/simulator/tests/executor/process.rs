//! One run of the provider as a process: the calls of `provider/src/resources/app/change.rs`, without OpenTofu.
//!
//! Each process has a client of its own and knows nothing of those before it.

use std::path::Path;
use std::time::Duration;

use domain::app::spec::AppSpec;
use futures_util::future::LocalBoxFuture;
use incus::{Client, Endpoint};
use reconcile::app::{self, ApplyRequest, Destroy};
use reconcile::cluster::{Cluster, Settings};
use reconcile::context::deadline::Deadline;
use reconcile::error::Error;
use reconcile::store;
use tokio_util::sync::CancellationToken;

/// As long as the provider gives each change unless the user says otherwise.
const LIMIT: Duration = Duration::from_secs(30 * 60);

const OWNER: &str = "the only configuration";

pub(crate) fn cluster(socket: &Path) -> Cluster {
    let settings = Settings {
        project: "default".to_owned(),
        fleet_project: "homelab".to_owned(),
        storage_pool: Some("local".to_owned()),
        shared_pool: None,
    };
    Cluster::new(Client::new(vec![Endpoint::Unix(socket.into())]), settings)
}

/// What a process does. In a box: unoptimised, it is too large for the stack of a test.
pub(crate) type Work<'a> = LocalBoxFuture<'a, Result<(), Error>>;

fn ends() -> Deadline {
    Deadline::new(CancellationToken::new(), LIMIT)
}

/// `tofu apply`.
pub(crate) fn apply<'a>(socket: &'a Path, spec: &'a AppSpec) -> Work<'a> {
    Box::pin(async {
        let cluster = cluster(socket);
        apply_to(&cluster, spec).await
    })
}

/// The apply of one app, in a process that may apply others at the same time.
pub(crate) fn apply_to<'a>(cluster: &'a Cluster, spec: &'a AppSpec) -> Work<'a> {
    Box::pin(async {
        let entry = store::read_fleet(cluster).await?.app(&spec.name).entry;
        let there = entry.filter(|entry| entry.deleted.is_none());
        let wanted = ApplyRequest {
            spec: spec.clone(),
            secrets: Default::default(),
            owner: OWNER.to_owned(),
            is_new: there.is_none_or(|entry| entry.created.is_none()),
            imported: Vec::new(),
            waits: true,
            declaration: Default::default(),
        };
        let applied = app::apply(cluster, wanted, &ends()).await;
        applied.map(drop).map_err(|failed| failed.error)
    })
}

/// `tofu destroy`.
pub(crate) fn destroy<'a>(socket: &'a Path, app: &'a str) -> Work<'a> {
    Box::pin(async {
        let destroy = Destroy {
            app: app.to_owned(),
            owner: Some(OWNER.to_owned()),
            volumes: None,
            keeps_unfinished: false,
        };
        let destroyed = app::destroy(&cluster(socket), destroy, &ends()).await;
        destroyed.map(drop)
    })
}

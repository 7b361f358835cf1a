//! Makes the same calls as the provider's apply and destroy, without OpenTofu. Each simulated process has its own
//! client and no state from earlier processes.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use domain_spec::app::{AppSpec, Volume};
use futures_util::future::LocalBoxFuture;
use incus::{Client, Endpoint};
use reconcile::app::{self, ApplyRequest, Destroy};
use reconcile::cluster::{Cluster, Settings};
use reconcile::context::Context;
use reconcile::context::deadline::Deadline;
use reconcile::error::Error;
use reconcile::store;
use tokio_util::sync::CancellationToken;

use crate::fixtures::stacks::OWNER;

/// The provider's default timeout.
const LIMIT: Duration = Duration::from_secs(30 * 60);

pub(crate) fn cluster(socket: &Path) -> Cluster {
    incus::service::confine_to_loopback();
    let settings = Settings {
        project: "default".to_owned(),
        fleet_project: "homelab".to_owned(),
        storage_pool: Some("local".to_owned()),
        shared_pool: None,
    };
    Cluster::new(Client::new(vec![Endpoint::Unix(socket.into())]), settings)
}

/// The future of an apply or destroy. It is boxed, because in a debug build it would overflow the stack.
pub(crate) type Work<'a> = LocalBoxFuture<'a, Result<(), Error>>;

pub(crate) fn ends() -> Deadline {
    Deadline::new(CancellationToken::new(), LIMIT)
}

pub(crate) fn wanted(spec: &AppSpec, is_new: bool) -> ApplyRequest {
    ApplyRequest {
        backup_secrets: Default::default(),
        spec: spec.clone(),
        secrets: Default::default(),
        owner: OWNER.to_owned(),
        is_new,
        imported: Vec::new(),
        waits: true,
        agent_settings: Default::default(),
        needs: None,
        declaration: Default::default(),
    }
}

/// Applies an app as a new process.
pub(crate) fn apply<'a>(socket: &'a Path, spec: &'a AppSpec) -> Work<'a> {
    Box::pin(async {
        let cluster = cluster(socket);
        apply_to(&cluster, spec).await
    })
}

/// Applies an app through `cluster`, which other applies may share.
pub(crate) fn apply_to<'a>(cluster: &'a Cluster, spec: &'a AppSpec) -> Work<'a> {
    Box::pin(async {
        let entry = store::read_fleet(cluster).await?.app(&spec.name).entry;
        let there = entry.filter(|entry| entry.deleted.is_none());
        let is_new = there.is_none_or(|entry| entry.created.is_none());
        let applied = app::apply(&Context::new(cluster, &ends()), wanted(spec, is_new)).await;
        applied.map(drop).map_err(|failed| failed.error)
    })
}

/// Destroys an app as a new process. With `volumes`, also deletes its data.
pub(crate) fn destroy<'a>(
    socket: &'a Path,
    app: &'a str,
    volumes: Option<BTreeMap<String, Volume>>,
) -> Work<'a> {
    Box::pin(async {
        let destroy = Destroy {
            app: app.to_owned(),
            owner: Some(OWNER.to_owned()),
            volumes,
            keeps_unfinished: false,
        };
        let destroyed = app::destroy(&Context::new(&cluster(socket), &ends()), destroy).await;
        destroyed.map(drop)
    })
}

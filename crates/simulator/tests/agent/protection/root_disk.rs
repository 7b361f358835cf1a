//! Tests of an app that keeps its root disk.

mod changes;
mod data;

use domain_spec::app::root_disk::RootDisk;
use domain_spec::app::{AppSpec, Placement};
use serde_json::Value;
use simulator::server::Driver;

use crate::site::{Site, spec};

/// Declares `db` on m1, with no volume but its root disk.
fn machine() -> AppSpec {
    AppSpec {
        volumes: Default::default(),
        root_disk: Some(RootDisk::default()),
        placement: Some(Placement {
            allow_stop: true,
            ..Placement::on_member("m1")
        }),
        ..spec("db", "v1")
    }
}

/// Applies `spec` without agents, and writes the record 1.
async fn with_machine(spec: &AppSpec) -> Site {
    let site = Site::on_driver(3, Driver::Btrfs).await;
    site.apply(spec).await.expect("a machine");
    site.control.write("db-g0", [1]);
    site
}

impl Site {
    /// Returns the running instance of `db`.
    async fn machine(&self) -> Value {
        let (name, _) = self.running_db().expect("a running machine");
        self.ask(&format!("GET /1.0/instances/{name}"), Value::Null)
            .await
    }

    /// Returns the instances that have a kept root disk.
    fn root_disks(&self) -> Vec<String> {
        let volumes = self.control.stored_volumes().into_iter();
        volumes
            .filter(|one| one.is_root)
            .map(|one| one.name)
            .collect()
    }
}

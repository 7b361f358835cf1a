//! Tests apps on a server without a pool named `local`, as `incus admin init --auto` sets one up.

use anyhow::{Result, ensure};
use serde_json::json;

use super::{endpoint, provider};
use crate::lab::{self, Incus, Lab};
use crate::scenario::{Context, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[Scenario {
    name: "without_a_pool_named_local_apps_use_that_of_the_default_profile",
    proves: "On a server whose only pool is `default`, an app without `storage_pool` gets its volume there. A second plan is \
             empty, and a destroy deletes the volume.",
    group: "images",
    needs: &[],
    seconds: 8,
    tier: Tier::Test,
    run: volumes,
}];

const APP: &str = r#"
resource "homelab_app" "db" {
  name       = "db"
  type       = "generic-exclusive"
  replicas   = 1
  image      = { alias = "app/v1" }
  volumes    = { data = { class = "local", path = "/data" } }
  health     = { min_healthy_time = "1s" }
  on_destroy = { delete_volumes = true }
}
"#;

fn volumes(context: &Context) -> Result<()> {
    let lab = Lab::up_bare("default-pool", 1, Incus::V6)?;
    let observer = lab.observer();
    let pool = json!({ "name": "default", "driver": "dir" });
    observer.post("/1.0/storage-pools", &pool)?;
    let root = json!({ "devices": { "root": { "type": "disk", "path": "/", "pool": "default" } } });
    observer.request_and_wait("PATCH", "/1.0/profiles/default", Some(&root))?;
    lab::give_images(&observer, lab.directory())?;
    let workspace = context.workspace("default-pool")?;
    let block = provider(&[endpoint(observer.socket())], "homelab");
    workspace.main(&format!("{block}{APP}"))?;
    let volumes = || observer.list("/1.0/storage-pools/default/volumes/custom");

    workspace.apply()?.succeeded()?.says_not("storage pool")?;
    ensure!(volumes()?.len() == 1, "{:?}", volumes()?);
    workspace.destroy_after_empty_plan()?;
    ensure!(volumes()?.is_empty(), "{:?}", volumes()?);
    lab.down()
}

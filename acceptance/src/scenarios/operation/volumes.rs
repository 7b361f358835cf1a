//! Tests a new image that keeps its data in another VOLUME.

use anyhow::{Result, ensure};

use crate::lab::{Incus, Kind, Lab};
use crate::scenario::Context;
use crate::scenarios::agent::site::{Site, agent};

const LOSS: &str = r#"loses the data in "/srv""#;

fn hcl(server: &str, track: &str, path: &str) -> String {
    let agent = agent("image_check_interval = \"10s\"\nhealth = { min_healthy_time = \"1s\" }\n");
    format!(
        r#"{agent}
resource "homelab_app" "db" {{
  name     = "db"
  type     = "generic-exclusive"
  replicas = 1
  image    = {{ reference = "{server}/db:stable", track = "{track}" }}
  volumes  = {{ data = {{ path = "{path}" }} }}
  health   = {{ min_healthy_time = "1s" }}
  workload = {{ stop_grace_period = "1s" }}

  snapshot_before_upgrade = true
}}
"#
    )
}

pub(super) fn moved_volume(context: &Context) -> Result<()> {
    let lab = Lab::up_with("moved-volume", 1, Incus::Os)?;
    lab.connect_default_profile()?;
    let registry = lab.registry()?;
    let hcl = |track, path| hcl(&registry.server(), track, path);
    registry.push_as("db", "stable", Kind::WithVolume("/srv/data"), "v1")?;
    let site = Site::new(context, lab, &hcl("follow", "/srv/data"))?;
    registry.push_as("db", "stable", Kind::WithVolume("/srv"), "v2")?;
    site.workspace
        .expect_changes()?
        .says_all(&[LOSS, "routine syncs wait"])?;

    site.deploy(&hcl("auto", "/srv/data"))?;
    site.until("the status names the VOLUME", || {
        Ok(site.ctl("status")?.contains(LOSS))
    })?;
    let history = site.ctl("history db")?;
    ensure!(!history.contains("db-g1"), "{history}");

    site.deploy(&hcl("auto", "/srv"))?
        .says(r#"move from "/srv/data" to "/srv""#)?
        .says_not(LOSS)?;
    site.until("the agent has updated the app", || {
        Ok(site.ctl("history db")?.contains("was updated"))
    })
}

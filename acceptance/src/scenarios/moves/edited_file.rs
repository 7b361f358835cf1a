//! Tests the move of an app that has saved its settings into one of its `files`.

use anyhow::{Result, ensure};

use crate::lab::{Incus, Lab, VERSION_1};
use crate::scenario::Context;
use crate::scenarios::agent::site::Site;
use crate::scenarios::{App, exec_in};

const MORE: &str = r#"placement = { member = "m1", allow_stop = true }
  volumes   = { data = { path = "/data" } }
  files     = { "/etc/settings" = { content = "light" } }
"#;

pub(super) fn run(context: &Context) -> Result<()> {
    let site = Site::empty(context, Lab::up_with("edited-file", 2, Incus::V7)?)?;
    let app = App {
        more: MORE.to_owned(),
        ..App::new("panel", 1, VERSION_1)
    };
    site.deploy(&app.exclusive_hcl())?;
    let observer = &site.observer;
    exec_in(observer, "panel-g0", "printf dark >/etc/settings")?;
    for member in ["m2", "m1"] {
        let old = observer.only_workload("panel")?.name;
        site.ctl(&format!("move panel {member} --yes"))?;
        let text = observer.read_file(&observer.only_workload("panel")?.name, "/etc/settings")?;
        ensure!(text == "dark", "on {member}, the file has {text:?}");
        let is_left = observer.exists(&format!("/1.0/instances/{old}"))?;
        ensure!(!is_left, "the move has left {old}");
    }
    Ok(())
}

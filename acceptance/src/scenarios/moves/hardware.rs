//! Tests the move of an app whose device two of three members have.

use anyhow::{Result, ensure};

use crate::lab::{Incus, Lab, VERSION_1};
use crate::process;
use crate::scenario::Context;
use crate::scenarios::agent::site::Site;
use crate::scenarios::{App, exec_in};

/// The members share `/dev`, so a member with the stick mounts its own `/dev/shm`.
const STICK: &str = "/dev/shm/stick";

fn hcl(device: &str) -> String {
    let more = format!(
        r#"placement = {{ member = "m1", allow_stop = true }}
  volumes  = {{ data = {{ path = "/data" }} }}
  workload = {{ devices = {{ stick = {device} }}, devices_everywhere = ["stick"] }}
"#
    );
    App {
        more,
        ..App::new("radio", 1, VERSION_1)
    }
    .exclusive_hcl()
}

pub(super) fn run(context: &Context) -> Result<()> {
    let site = Site::empty(context, Lab::up_with("hardware", 3, Incus::V7)?)?;
    for member in ["m1", "m3"] {
        let member = site.lab.member(member)?;
        let script = format!("mount -t tmpfs tmpfs /dev/shm && mknod {STICK} c 1 5");
        process::run(&mut member.tool("sh", &["-c", &script])?)?;
    }
    site.declare(&hcl(r#"{ type = "gpu", vendorid = "ffff" }"#))?
        .apply_fails_with("Member m1 doesn't have the device stick")?;
    site.deploy(&hcl(&format!(
        r#"{{ type = "unix-char", source = "{STICK}", path = "/dev/stick" }}"#
    )))?;

    let (has_succeeded, printed) = site.try_ctl("move radio m2 --yes")?;
    ensure!(
        !has_succeeded && printed.contains("device stick"),
        "{printed}"
    );
    site.ctl("move radio m3 --yes")?;
    let workload = site.observer.only_workload("radio")?;
    ensure!(
        workload.location == "m3",
        "radio is on {}",
        workload.location
    );
    exec_in(&site.observer, &workload.name, "test -c /dev/stick").map(drop)
}

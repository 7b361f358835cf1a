//! The part of the household that needs only one server and small images.

use anyhow::Result;

use super::home::Home;
use super::projects::{LOGBOOK, MQTT};
use crate::lab::{Incus, Lab};
use crate::scenario::Context;

/// These projects stand for `downloads` and `media`, with the same mounts.
const SHARING: [(&str, &str); 2] = [
    ("writer", "../library:/downloads"),
    ("reader", "../library/complete:/media:ro"),
];

pub(super) fn run(context: &Context) -> Result<()> {
    let laptop = context.workspace("house-small-laptop")?;
    let lab = Lab::up_with("house-small", 1, Incus::V7)?;
    let home = Home::on(
        context,
        "house-small",
        lab,
        laptop.folder(),
        &[MQTT, LOGBOOK],
    )?;
    let site = &home.site;
    home.copy_projects()?;
    for (name, mount) in SHARING {
        site.sh(&format!("mkdir compose/{name}"))?;
        site.workspace.write(
            &format!("compose/{name}/compose.yaml"),
            &format!("services: {{ app: {{ image: 'busybox:1.37', command: sleep 1d, volumes: ['{mount}'] }} }}"),
        )?;
    }
    site.sh("$CTL init; rm agent.tf; $CTL convert compose --out .; tofu apply")?;
    home.fill()?;
    home.check("apply")?;

    site.sh("$CTL exec writer-app -- sh -ec 'cd /downloads; echo half >part; echo whole >complete/film'")?;
    site.sh("$CTL exec reader-app -- grep -r . /media")?
        .says("/media/film:whole")?
        .says_not("half")?;
    site.workspace
        .shell("$CTL exec reader-app -- rm -f /media/film")?
        .failed()?
        .says("Read-only")?;
    site.workspace.expect_empty_plan().map(drop)
}

//! Follows the README's example as printed, on three members like IncusOS. The apps run on m3, and the only endpoint is
//! the socket of m1.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use super::miniflux::{self, add_category, expect_category};
use super::prometheus;
use super::site::Site;
use crate::lab::Incus;
use crate::scenario::Context;
use crate::scenarios::endpoint;
use crate::scenarios::service::client::Client;
use crate::tofu::repository;

pub(super) fn run(context: &Context) -> Result<()> {
    let mut site = Site::up_with(&context.programs, "readme", 3, Incus::Os)?;
    let observer = site.lab.observer();
    // The example names no member, so close the other two.
    for name in ["m1", "m2"] {
        let path = format!("/1.0/cluster/members/{name}");
        let mut member = observer.get(&path)?;
        member["config"] = json!({ "scheduler.instance": "manual" });
        observer.request("PUT", &path, Some(&member))?;
    }
    let m1 = endpoint(&site.lab.member("m1")?.socket());
    site.workspace.set("HOMELAB_ENDPOINTS", &m1);

    let mut folder = context
        .workspace("readme-example")?
        .with_mirror(&context.programs)?;
    folder.enter(&site.lab);
    folder.set("HOMELAB_ENDPOINTS", &m1);
    folder.set("TF_VAR_password", miniflux::PASSWORD);
    folder.write("main.tf", &example()?)?;
    folder.run(&["init", "-no-color"])?.succeeded()?;
    folder.apply_to_empty_plan()?;
    let feeds = Client::new(
        &site.lab,
        &format!("{}:8080", site.lab.member("m3")?.address()),
    )?;
    add_category(&feeds, "Gardening")?;
    expect_category(&feeds, "Gardening")?;

    prometheus::check(&site)?;
    for app in ["db", "miniflux", "prometheus"] {
        let member = observer.only_workload(app)?.location;
        ensure!(member == "m3", "{app} runs on {member}");
    }
    Ok(())
}

/// Returns the README's first block of HCL.
fn example() -> Result<String> {
    let readme = fs::read_to_string(repository().join("README.md"))?;
    let block = readme
        .split_once("```hcl\n")
        .and_then(|(_, rest)| rest.split_once("```"));
    Ok(block.context("the README has no example")?.0.to_owned())
}

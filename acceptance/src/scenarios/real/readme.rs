//! Follows the README's examples as printed, on three members like IncusOS.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::json;

use super::miniflux::{self, add_category, expect_category};
use super::page::blocks;
use super::site::Site;
use super::{prometheus, tutorial};
use crate::lab::{Incus, Lab, Member};
use crate::scenario::Context;
use crate::scenarios::endpoint;
use crate::scenarios::packaging::installed::Installed;
use crate::scenarios::service::client::Client;

const PAGE: &str = "README.md";

/// The apps run on m3, and the only endpoint is the socket of m1.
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
    let [_, example] = blocks(PAGE, "hcl")?;
    folder.write("main.tf", &example)?;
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

/// Changes only the addresses and the pool's driver, and applies each seed's Incus settings instead of booting it.
pub(super) fn machines(context: &Context) -> Result<()> {
    let ([example, _], [_, _, seeds, _]) = (blocks(PAGE, "hcl")?, blocks(PAGE, "sh")?);
    let mut folder = context.workspace("readme-machines")?;
    let installed = Installed::make_install(context, &folder)?;
    let lab = Lab::up_bare("readme-pcs", 3, Incus::Os)?;
    folder.enter(&lab);
    folder.set_timeout(Duration::from_secs(600));
    folder.write("main.tf", &example)?;
    folder.write(
        "lab_override.tf",
        "resource \"homelab_cluster_member\" \"pc\" {\n  storage = { pool = \"local\", driver = \"dir\" }\n}\n",
    )?;
    lab.members().iter().try_for_each(Member::power_off)?;
    installed.shell(&folder, &seeds)?.succeeded()?;
    for member in lab.members() {
        member.set_env("LAB_HOSTNAME", Some(member.name()));
        tutorial::install(&folder, member, &format!("cat seeds/{}.tar", member.name()))?;
    }
    installed
        .shell(
            &folder,
            "tofu apply; tofu fmt -check; tofu plan -detailed-exitcode",
        )?
        .succeeded()?;
    let agents = lab.observer().workloads("agent")?;
    ensure!(
        agents.len() == 3 && agents.iter().all(|one| one.is_running()),
        "{agents:#?}"
    );
    Ok(())
}

//! Tests the lifecycle of `homelab_stack` without apps.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};

use super::super::provider_for;
use super::{stack, volumes};
use crate::lab::POOL;
use crate::scenario::Context;

const FLEET: &str = "validate-stack-life";
const ADDRESS: &str = "homelab_stack.shelf";

pub(super) fn life(context: &Context) -> Result<()> {
    let lab = context.cluster()?;
    let observer = lab.observer();
    let block = provider_for(&lab, FLEET);
    let workspace = context.workspace("stack-life")?;
    let shelf = |size: &str, more: &str| {
        let volume =
            format!("volumes = {{ books = {{ size = \"{size}\", owner = \"33:34\" }} }}\n  {more}");
        format!("{block}{}", stack("shelf", &volume))
    };
    let others = stack("one", "") + &stack("two", "");
    workspace.deploy(&(shelf("20MiB", "") + &others))?;
    workspace.expect_empty_plan()?;
    let member_of = |address: &str| -> Result<String> {
        let stack = workspace.attributes(address)?;
        Ok(stack["member"].as_str().context("no member")?.to_owned())
    };
    let home = member_of(ADDRESS)?;
    let away = member_of("homelab_stack.one")?;
    let members = BTreeSet::from([home.clone(), away.clone(), member_of("homelab_stack.two")?]);
    ensure!(members.len() == 3, "three stacks are on {members:?}");
    let expect_volume = |mebibytes: u64| -> Result<()> {
        let found = volumes(&observer, "shelf")?;
        ensure!(
            found.len() == 1 && found[0]["location"] == home,
            "{found:#?}"
        );
        let (config, size) = (&found[0]["config"], (mebibytes << 20).to_string());
        ensure!(
            config["security.shifted"] == "true" && config["size"] == size,
            "{config:#}"
        );
        Ok(())
    };
    expect_volume(20)?;

    workspace.main(&shelf("10MiB", &format!("member = \"{away}\"")))?;
    workspace
        .plan_fails_with("has volumes, so it can't move")?
        .says("can't shrink")?;

    let volume =
        format!("/1.0/storage-pools/{POOL}/volumes/custom/stack.shelf.books?target={home}");
    observer.remove(&volume)?;
    workspace
        .deploy(&shelf("20MiB", ""))?
        .says("create volume books")?;
    expect_volume(20)?;
    workspace
        .deploy(&shelf("30MiB", ""))?
        .says("resize volume books")?;
    expect_volume(30)?;

    let second = context.workspace("stack-life-second")?;
    second.main(&shelf("30MiB", ""))?;
    second.apply_fails_with("tofu import ADDRESS shelf")?;
    second.import(ADDRESS, "shelf")?.succeeded()?;
    second.expect_empty_plan()?;

    let entries = observer.profile_names(FLEET)?.into_iter();
    for entry in entries.filter(|name| name.starts_with("stack.shelf.")) {
        observer.remove(&format!("/1.0/profiles/{entry}?project={FLEET}"))?;
    }
    // `shelf` must return to the member that has its volume, even though a second stack makes that member the busiest.
    let neighbour = stack("one", &format!("member = \"{home}\""));
    workspace
        .deploy(&(block.clone() + &neighbour))?
        .says("1 added, 0 changed, 0 destroyed")?;
    workspace.deploy(&(shelf("30MiB", "") + &neighbour))?;
    ensure!(member_of(ADDRESS)? == home, "the stack has left its volume");
    workspace
        .destroy()?
        .succeeded()?
        .says("kept volumes of stack shelf")?;
    expect_volume(30)?;

    workspace.deploy(&shelf("30MiB", "on_destroy = { delete_volumes = true }"))?;
    let before = volumes(&observer, "shelf")?;
    workspace
        .run(&["apply", "-auto-approve", &format!("-replace={ADDRESS}")])?
        .succeeded()?;
    ensure!(
        volumes(&observer, "shelf")? == before,
        "the replacement has deleted {before:#?}"
    );
    let overlapping = shelf(
        "30MiB",
        "on_destroy = { delete_volumes = true }\nlifecycle { create_before_destroy = true }",
    );
    workspace.deploy(&overlapping.replace("= \"shelf\"", "= \"rack\""))?;
    ensure!(
        volumes(&observer, "shelf")? == before,
        "the rename has deleted {before:#?}"
    );
    // A destroy still deletes volumes with `create_before_destroy`.
    workspace.destroy()?.succeeded()?;
    ensure!(
        volumes(&observer, "rack")?.is_empty(),
        "rack has left a volume"
    );
    workspace.deploy(&overlapping)?;
    workspace.destroy()?.succeeded()?;
    let left = volumes(&observer, "shelf")?;
    ensure!(left.is_empty(), "{left:#?}");
    Ok(())
}

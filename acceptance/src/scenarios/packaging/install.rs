//! Tests the script of `make install`, and the way from one build to the next.

use std::fs;

use anyhow::{Context as _, Result, ensure};

use super::{
    NETWORK, expect_addresses, expect_agent, expect_locked, packaging, platform, source_version,
};
use crate::process::{run, tool};
use crate::scenario::Context;
use crate::tofu;

pub(super) fn run_scenario(context: &Context) -> Result<()> {
    let mut workspace = context.workspace("packaging-install")?;
    // Use an empty CLI configuration, to test OpenTofu's default search for providers.
    workspace.write("home/empty.rc", "")?;
    let settings = workspace.folder().join("home/empty.rc");
    workspace.set("TF_CLI_CONFIG_FILE", &settings.to_string_lossy());
    workspace.main(NETWORK)?;

    context.programs.agent()?;
    let home = workspace.folder().join("home");
    let told = run(packaging("install", context)
        .env("HOME", &home)
        .env("PREBUILT_HOMELABCTL", context.programs.homelabctl()?))?;
    expect_agent(&home.join(".local/share/homelab"))?;
    let plugins = home.join(".terraform.d/plugins/registry.opentofu.org/homelab-ops/homelab");
    expect_agent(&plugins.join(source_version()?).join(platform()?))?;
    let homelabctl = home.join(".local/bin/homelabctl");
    run(&mut tool(&homelabctl.to_string_lossy(), &["--version"]))?;
    ensure!(
        !told.contains(".terraform.lock.hcl"),
        "there is no lock file yet: {told}"
    );
    expect_locked(&workspace)?;
    workspace
        .run(&["init", "-no-color", "-lockfile=readonly"])?
        .succeeded()?;
    expect_addresses(&workspace)?;
    // Terraform gets a folder of its own, because its lock file names another registry.
    let terraform = tofu::terraform().context("terraform is not installed")?;
    workspace
        .shell(&format!(
            "mkdir terraform; cp main.tf terraform; unshare --net {} -chdir=terraform init",
            terraform.display()
        ))?
        .succeeded()?;

    // The checksum also covers the images of the agent.
    let installed = plugins.join(source_version()?).join(platform()?);
    for image in fs::read_dir(installed.join("agent"))? {
        fs::write(image?.path(), "another agent")?;
    }
    let told = run(packaging("install", context).env("HOME", &home))?;
    ensure!(
        told.contains(".terraform.lock.hcl"),
        "another agent goes unnoticed: {told}"
    );

    // Another build of the same version fails the lock file's checksum, so `make install` must mention the lock file.
    let other = workspace.folder().join("other-build");
    fs::copy(context.programs.provider(), &other)?;
    fs::write(
        &other,
        [fs::read(&other)?, b"another build".to_vec()].concat(),
    )?;
    let told = run(packaging("install", context)
        .env("HOME", &home)
        .env("PREBUILT", &other))?;
    ensure!(
        told.contains(".terraform.lock.hcl") && told.contains("`homelabctl init --upgrade`"),
        "the installation does not tell of lock files: {told}"
    );
    workspace
        .run(&["init", "-no-color", "-upgrade"])?
        .failed()?
        .says("checksums")?;
    run(
        tool(&homelabctl.to_string_lossy(), &["init", "--upgrade"]).current_dir(workspace.folder())
    )?;
    expect_locked(&workspace)
}

//! Installs the programs into the home folder of a workspace, for a scenario that must use nothing from the checkout.

use std::fs;
use std::path::PathBuf;

use anyhow::Result;

use super::{packaging, platform, source_version};
use crate::process::{run, tool};
use crate::scenario::Context;
use crate::workspace::{Run, Workspace};

pub(in crate::scenarios) struct Installed {
    tofu: PathBuf,
    homelabctl: PathBuf,
}

impl Installed {
    /// Makes `workspace` take the provider only from the release's archive.
    pub(in crate::scenarios) fn from_release(
        context: &Context,
        workspace: &Workspace,
    ) -> Result<Installed> {
        Self::from_release_with(context, workspace, &[])
    }

    /// The same, with further variables for the script of `make release`.
    pub(in crate::scenarios) fn from_release_with(
        context: &Context,
        workspace: &Workspace,
        variables: &[(&str, &str)],
    ) -> Result<Installed> {
        context.programs.agent()?;
        context.programs.homelabctl()?;
        let (version, platform) = (source_version()?, platform()?);
        let home = workspace.folder().join("home");
        let dist = home.join("dist");
        run(packaging("release", context)
            .envs(variables.iter().copied())
            .env("TARGETS", &platform)
            .env("DIST", &dist))?;

        let archive = format!("terraform-provider-homelab_{version}_{platform}.zip");
        for registry in ["registry.opentofu.org", "registry.terraform.io"] {
            let folder = home.join(format!(
                ".terraform.d/plugins/{registry}/homelab-ops/homelab"
            ));
            fs::create_dir_all(&folder)?;
            fs::hard_link(dist.join("provider").join(&archive), folder.join(&archive))?;
        }
        workspace.write("home/tofu.rc", "")?;
        let archive = dist.join(format!("homelabctl/homelabctl_{version}_{platform}.zip"));
        run(tool("unzip", &["-q", "-d"])
            .arg(home.join("homelab"))
            .arg(archive))?;
        Ok(Installed {
            tofu: context.programs.tofu.clone(),
            homelabctl: home.join("homelab/homelabctl"),
        })
    }

    /// Installs the programs under test with the script of `make install`.
    pub(in crate::scenarios) fn make_install(
        context: &Context,
        workspace: &Workspace,
    ) -> Result<Installed> {
        context.programs.agent()?;
        let home = workspace.folder().join("home");
        run(packaging("install", context)
            .env("HOME", &home)
            .env("PREBUILT_HOMELABCTL", context.programs.homelabctl()?))?;
        workspace.write("home/tofu.rc", "")?;
        Ok(Installed {
            tofu: context.programs.tofu.clone(),
            homelabctl: home.join(".local/bin/homelabctl"),
        })
    }

    /// Like [`Workspace::shell`], but with the installed `homelabctl` and a real `tofu init`.
    pub(in crate::scenarios) fn shell(&self, workspace: &Workspace, script: &str) -> Result<Run> {
        workspace.shell(&format!(
            "homelabctl() {{ {} \"$@\"; }}\n\
             tofu() {{ TF_CLI_ARGS=-no-color TF_CLI_ARGS_apply=-auto-approve TF_CLI_ARGS_destroy=-auto-approve {} \"$@\"; }}\n{script}",
            self.homelabctl.display(),
            self.tofu.display()
        ))
    }
}

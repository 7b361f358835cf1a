//! The fixture of the image scenarios. It runs `tofu` in the first member's network, from where the image servers are
//! reachable.

use anyhow::{Result, ensure};
use serde_json::Value;

use super::super::{provider_for, wait_for_version};
use crate::lab::{Incus, Lab};
use crate::observer::{Observer, Workload};
use crate::scenario::Context;
use crate::workspace::Workspace;

/// The image property that the provider sets on each image that it pulls.
const MARK: &str = "homelab-ops.source";

pub(super) const FLEET: &str = "validate-pulls";

pub(super) struct Site {
    pub(super) lab: Lab,
    pub(super) observer: Observer,
    pub(super) workspace: Workspace,
}

impl Site {
    pub(super) fn up(context: &Context, name: &str, incus: Incus) -> Result<Site> {
        Site::with_members(context, name, 1, incus)
    }

    pub(super) fn with_members(
        context: &Context,
        name: &str,
        members: usize,
        incus: Incus,
    ) -> Result<Site> {
        let lab = Lab::up_with(name, members, incus)?;
        let observer = lab.observer();
        let mut workspace = context.workspace(name)?;
        workspace.inside(lab.first().namespace());
        Ok(Site {
            lab,
            observer,
            workspace,
        })
    }

    /// Writes a configuration with these apps.
    pub(super) fn declare(&self, apps: &[String]) -> Result<()> {
        let provider = provider_for(&self.lab, FLEET);
        self.workspace.main(&format!("{provider}{}", apps.concat()))
    }

    /// Declares these apps and applies them. The apply must succeed.
    pub(super) fn deploy(&self, apps: &[String]) -> Result<()> {
        self.declare(apps)?;
        self.workspace.apply()?.succeeded().map(drop)
    }

    /// Checks that all replicas of an app run and serve `version`.
    pub(super) fn expect(
        &self,
        app: &str,
        replicas: usize,
        version: &str,
    ) -> Result<Vec<Workload>> {
        let workloads = self.observer.workloads(app)?;
        ensure!(workloads.len() == replicas, "{workloads:#?}");
        for workload in &workloads {
            ensure!(workload.is_running(), "{workload:#?}");
            wait_for_version(&self.observer, &workload.name, version)?;
        }
        Ok(workloads)
    }

    pub(super) fn expect_digest(&self, app: &str, expected: &str) -> Result<()> {
        let app = self.workspace.attributes(&format!("homelab_app.{app}"))?;
        let digest = &app["image_digest"];
        ensure!(digest == expected, "the state has {digest}, not {expected}");
        Ok(())
    }

    /// Lists the images that the provider pulled. Returns the reference of an OCI image, and otherwise the fingerprint.
    pub(super) fn pulled(&self) -> Result<Vec<String>> {
        let images = self.observer.list("/1.0/images?recursion=1")?;
        let name = |image: &Value| {
            let properties = &image["properties"];
            properties[MARK].as_str()?;
            let id = properties["id"].as_str();
            id.or(image["fingerprint"].as_str()).map(str::to_owned)
        };
        Ok(images.iter().filter_map(name).collect())
    }

    pub(super) fn expect_pulled(&self, expected: &[&str]) -> Result<()> {
        let pulled = self.pulled()?;
        ensure!(pulled == expected, "{pulled:?} instead of {expected:?}");
        Ok(())
    }
}

/// Returns the HCL of an app. `image` is the content of its `image` attribute.
pub(super) fn app(name: &str, replicas: usize, image: &str) -> String {
    format!(
        r#"
resource "homelab_app" "{name}" {{
  name     = "{name}"
  type     = "generic-stateless"
  replicas = {replicas}
  image    = {{ {image} }}
  health   = {{ min_healthy_time = "1s", healthy_deadline = "30s" }}
}}
"#
    )
}

//! The fixture for real programs: a lab with Incus 7.0 and the image mirror, and a workspace on the lab's LAN.

use std::fs;

use anyhow::{Context as _, Result, ensure};

use crate::lab::{Incus, Lab, Mirror};
use crate::scenarios::endpoint;
use crate::scenarios::service::client::Client;
use crate::tofu::Programs;
use crate::workspace::Workspace;

pub(crate) struct Site {
    pub(crate) workspace: Workspace,
    _mirror: Mirror,
    pub(crate) lab: Lab,
}

impl Site {
    pub(crate) fn up(programs: &Programs, name: &str, members: usize) -> Result<Site> {
        Site::up_with(programs, name, members, Incus::V7)
    }

    pub(crate) fn up_with(
        programs: &Programs,
        name: &str,
        members: usize,
        incus: Incus,
    ) -> Result<Site> {
        let lab = Lab::up_with(name, members, incus)?;
        lab.connect_default_profile()?;
        lab.enable_nat()?;
        let mut workspace = Workspace::new(programs, name)?;
        workspace.enter(&lab);
        // On one server, the provider finds the socket by itself.
        if members > 1 {
            workspace.set("HOMELAB_ENDPOINTS", &endpoint(&lab.gateway().socket()));
        }
        Ok(Site {
            workspace,
            _mirror: lab.mirror()?,
            lab,
        })
    }

    /// Returns a client for the first endpoint of `homelab_app.LABEL`.
    pub(crate) fn client(&self, label: &str) -> Result<Client> {
        let app = self.workspace.attributes(&format!("homelab_app.{label}"))?;
        let endpoint = app["endpoints"][0].as_str();
        Client::new(&self.lab, endpoint.context("the app has no endpoint")?)
    }

    /// Replaces text in `main.tf`. Fails if the text is missing.
    pub(crate) fn edit(&self, from: &str, to: &str) -> Result<()> {
        let text = fs::read_to_string(self.workspace.folder().join("main.tf"))?;
        ensure!(text.contains(from), "main.tf has no {from}");
        self.workspace.write("main.tf", &text.replace(from, to))
    }

    /// Checks that the app has one workload, which runs from the image with this tag.
    pub(crate) fn expect_tag(&self, app: &str, tag: &str) -> Result<()> {
        let observer = self.lab.observer();
        let name = observer.only_workload(app)?.name;
        let found = observer.read_file(&name, "/etc/image-tag")?;
        ensure!(found.trim() == tag, "{name} has the tag {found}, not {tag}");
        Ok(())
    }
}

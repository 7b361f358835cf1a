//! The servers outside the cluster that a fleet with OCI images and backups needs.

use std::fs;

use anyhow::{Context as _, Result};
use serde_json::json;

use super::{Content, Release};
use crate::lab::{self, Lab, Mirror, Registry, Repository, S3};
use crate::process::{run, tool};

/// Dropping this stops the servers.
pub(super) struct Servers {
    _registry: Registry,
    _backups: Option<(S3, Mirror)>,
    _project: Option<(Repository, Mirror)>,
}

impl Servers {
    /// Serves the fixture's image and its backups. Adds what the image needs to the profile `default`.
    pub(super) fn start(lab: &Lab, release: &Release) -> Result<Self> {
        // The members and skopeo see only the lab's folder.
        let [busybox, image] = ["busybox", "image.tar"].map(|name| lab.directory().join(name));
        run(tool("cp", &["/bin/busybox"]).arg(&busybox))?;
        // The module `proxy` runs `caddy reload`, and the image has no Caddy.
        let caddy = lab.directory().join("caddy");
        fs::write(&caddy, "#!/bin/sh\n")?;
        run(tool("chmod", &["755"]).arg(&caddy))?;
        let disk = |source, path| json!({ "type": "disk", "source": source, "path": path, "readonly": "true" });
        let profile = json!({ "devices": { "busybox": disk(busybox, "/bin/busybox"), "caddy": disk(caddy, "/bin/caddy") } });
        lab.observer()
            .request("PATCH", "/1.0/profiles/default", Some(&profile))?;
        lab.connect_default_profile()?;

        let registry = lab.registry()?;
        let packed = image.with_extension("tar.xz");
        fs::copy(release.path("image.tar.xz"), &packed)?;
        run(tool("unxz", &[]).arg(packed))?;
        let (repository, tag) = release.image.split_once(':').context("no tag")?;
        for tag in [tag, "latest"] {
            registry.push_archive(&image, repository, tag)?;
        }

        let has_backups = release.content == Content::Backups;
        Ok(Self {
            _registry: registry,
            _backups: has_backups
                .then(|| Self::for_backups(lab, release))
                .transpose()?,
            _project: (release.content == Content::Project)
                .then(|| Self::for_project(lab, release))
                .transpose()?,
        })
    }

    /// Imports the image of the kept machine. Serves the repository, and the image of restic.
    fn for_project(lab: &Lab, release: &Release) -> Result<(Repository, Mirror)> {
        lab.enable_nat()?;
        lab::give_image(&lab.observer(), "fifth/box", &release.path("box.tar.xz"))?;
        let folder = lab.directory().join("rest");
        fs::create_dir(&folder)?;
        let mut unpack = tool("tar", &["-xf"]);
        run(unpack
            .arg(release.path("backups.tar.xz"))
            .current_dir(&folder))?;
        Ok((lab.rest_server_in(&folder)?, lab.mirror()?))
    }

    /// Serves the repository, and the image of restic.
    fn for_backups(lab: &Lab, release: &Release) -> Result<(S3, Mirror)> {
        let backups = lab.directory().join("backups");
        let s3 = lab.s3(&lab.directory().join("s3"))?;
        s3.request("PUT", "backups")?;
        fs::create_dir(&backups)?;
        let mut unpack = tool("tar", &["-xvf"]);
        unpack.arg(release.path("backups.tar.xz"));
        for object in run(unpack.current_dir(&backups))?.lines() {
            s3.upload(&format!("backups/{object}"), &backups.join(object))?;
        }
        Ok((s3, lab.mirror()?))
    }
}

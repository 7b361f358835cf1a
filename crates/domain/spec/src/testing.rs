//! Test fixtures, which other crates use too.

use crate::app::share::{Protocol, Share};
use crate::app::{AppSpec, Mount, MountSource, Volume, VolumeClass};

pub const PEM: &str = include_str!("../../machines/tests/seeds/certificates/metrics.pem");

impl Volume {
    /// Returns a local volume at `path` in the default pool, for tests.
    pub fn local(path: &str) -> Self {
        Self {
            class: VolumeClass::Local,
            pool: None,
            path: path.to_owned(),
            size: None,
            owner: None,
        }
    }
}

impl AppSpec {
    /// Adds the writable NFS share `media`.
    pub fn with_share(mut self) -> Self {
        self.mounts.insert("media".to_owned(), mount(nfs("/media")));
        self
    }
}

pub fn nfs(export: &str) -> Share {
    Share {
        protocol: Protocol::Nfs,
        server: "nas.lan".to_owned(),
        folder: export.to_owned(),
        version: None,
        owner: "1000:100".parse().ok(),
        login: None,
        ignores_server_inodes: false,
    }
}

pub fn mount(share: Share) -> Mount {
    Mount {
        source: MountSource::Share(share),
        path: "/my media".to_owned(),
        read_only: false,
        shift: false,
        same_everywhere: true,
    }
}

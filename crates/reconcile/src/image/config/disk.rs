//! Keeps the configurations of images on disk between plans. A digest names one content for ever, so no entry expires.
//! The cache is optional, so its errors are ignored.

use std::path::{Path, PathBuf};
use std::{env, fs};

use domain_spec::app::agent::{VERSION, fingerprint};
use domain_spec::image::ImageConfig;

/// Returns the user's folder for this release. Another release may read other fields of a configuration.
pub fn folder() -> Option<PathBuf> {
    let path = |name| {
        env::var_os(name)
            .map(PathBuf::from)
            .filter(|path| path.is_absolute())
    };
    let cache = path("XDG_CACHE_HOME").or_else(|| Some(path("HOME")?.join(".cache")))?;
    Some(cache.join("homelab/images").join(VERSION))
}

pub(super) struct Entry(PathBuf);

impl Entry {
    pub(super) fn new(folder: &Path, image: &str, architecture: &str) -> Self {
        Self(folder.join(fingerprint(format!("{image} {architecture}").as_bytes())))
    }

    /// A partly written file is no valid JSON, and counts as missing. So does an entry without the value of `HOME`.
    pub(super) fn read(&self) -> Option<ImageConfig> {
        let config: ImageConfig = serde_json::from_slice(&fs::read(&self.0).ok()?).ok()?;
        (!config.lacks_home()).then_some(config)
    }

    pub(super) fn write(&self, config: &ImageConfig) -> Option<()> {
        let mut folder = fs::DirBuilder::new();
        // The image may be private.
        #[cfg(unix)]
        std::os::unix::fs::DirBuilderExt::mode(&mut folder, 0o700);
        folder.recursive(true).create(self.0.parent()?).ok()?;
        fs::write(&self.0, serde_json::to_vec(config).ok()?).ok()
    }
}

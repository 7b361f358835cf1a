//! Caches the configurations of images on disk between plans. The content behind a digest never changes, so no entry
//! expires. The cache is optional, so its errors are ignored.

use std::path::{Path, PathBuf};
use std::{env, fs};

use domain_spec::app::agent::{VERSION, fingerprint};
use domain_spec::image::ImageConfig;

/// Returns the user's cache folder for this release. Each release has its own, because releases may read different
/// fields of a configuration.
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

    /// Returns `None` for a missing file, for a partly written one (invalid JSON), and for an entry that lacks the
    /// value of `HOME`.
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

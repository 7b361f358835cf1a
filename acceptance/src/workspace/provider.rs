//! Chooses the provider that a workspace runs.

use std::fs;
use std::sync::atomic::Ordering;

use anyhow::Result;

use super::{HOMELAB, TOY, Workspace};
use crate::scenarios::NOT_STRICT;
use crate::tofu::Programs;

impl Workspace {
    /// Uses the provider of `programs` in all further commands.
    pub fn use_provider_of(&self, programs: &Programs) -> Result<()> {
        let provider = programs.folder.path().display();
        let settings = format!(
            "provider_installation {{\n  dev_overrides {{\n    \"{HOMELAB}\" = \"{provider}\"\n    \"{TOY}\" = \"{provider}\"\n  }}\n  \
             direct {{}}\n}}\n"
        );
        self.has_earlier_provider
            .store(programs.is_earlier, Ordering::Relaxed);
        if let Ok(text) = fs::read_to_string(self.folder.join("main.tf")) {
            self.write_main(&text)?;
        }
        self.write("home/tofu.rc", &settings)
    }

    /// An earlier provider isn't strict by default, and may lack that attribute.
    pub(super) fn write_main(&self, text: &str) -> Result<()> {
        let comment = format!("#{NOT_STRICT}");
        let mut text = text.replace(&comment, NOT_STRICT);
        if self.has_earlier_provider.load(Ordering::Relaxed) {
            text = text.replace(NOT_STRICT, &comment);
        }
        self.write("main.tf", &text)
    }
}

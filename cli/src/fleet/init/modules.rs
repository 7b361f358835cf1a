//! The modules, which are compiled into homelabctl. A project gets copies, so a clone of it needs no registry.

use clap::ValueEnum;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(super) enum Module {
    Cluster,
    Fleet,
    Nats,
    Proxy,
}

/// Expands to the folder of a module, and to the name and the text of each file.
macro_rules! embed {
    (@ $module:literal, $($file:literal),*) => {
        (concat!("modules/", $module), &[$(($file, include_str!(concat!("../../../../modules/", $module, "/", $file)))),*])
    };
    ($module:literal $(, $template:literal)*) => {
        embed!(@ $module, "main.tf", "outputs.tf", "variables.tf", "versions.tf" $(, $template)*)
    };
}

impl Module {
    pub(super) fn files(self) -> (&'static str, &'static [(&'static str, &'static str)]) {
        match self {
            Self::Cluster => embed!("cluster"),
            Self::Fleet => embed!("fleet", "hub.conf.tftpl", "operator.conf.tftpl"),
            Self::Nats => embed!("nats", "nats-server.conf.tftpl"),
            Self::Proxy => embed!(
                "proxy",
                "Caddyfile.tftpl",
                "access.tf",
                "dns.tf",
                "certificates.sh"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::fs;
    use std::path::{Path, PathBuf};

    use super::*;

    #[test]
    fn every_file_of_every_module_is_embedded() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        let list = |folder: PathBuf| {
            fs::read_dir(folder)
                .into_iter()
                .flatten()
                .flatten()
                .map(|entry| entry.path())
        };
        let on_disk = list(root.join("modules")).flat_map(list).filter(|path| {
            path.extension()
                .is_some_and(|end| end == "tf" || end == "tftpl" || end == "sh")
        });
        let embedded = Module::value_variants().iter().flat_map(|module| {
            let (folder, files) = module.files();
            Vec::from_iter(files.iter().map(|(name, _)| root.join(folder).join(name)))
        });
        assert_eq!(BTreeSet::from_iter(embedded), BTreeSet::from_iter(on_disk));
    }
}

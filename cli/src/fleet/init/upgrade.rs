//! `homelabctl init --upgrade`: replaces the project's modules, and unlocks a provider that the user has built. The old
//! folders stay, because users may have edited them.

use std::fs;
use std::path::{Path, PathBuf};

use clap::ValueEnum as _;

use super::lock;
use super::modules::Module;
use crate::fleet::Result;
use crate::new_files;

/// Without `named` modules, it upgrades all that the project has, and the lock file.
pub(super) fn run(project: &Path, named: &[Module]) -> Result<String> {
    let exists = |module: &&Module| {
        let folder = project.join(module.files().0);
        folder.is_dir() || staging(&folder).is_dir()
    };
    if let Some(missing) = named.iter().find(|module| !exists(module)) {
        let folder = missing.files().0;
        return Err(format!(
            "nothing was changed, because {folder} doesn't exist. Leave out --upgrade to add it"
        )
        .into());
    }
    let present = Module::value_variants().iter().filter(exists);
    let (mut lines, mut has_changed) = (Vec::new(), false);
    for module in present.filter(|module| named.is_empty() || named.contains(module)) {
        let (name, files) = module.files();
        let folder = project.join(name);
        let differs = |(file, text): &&(&str, &str)| {
            // git may have changed the line endings.
            !fs::read_to_string(folder.join(file))
                .is_ok_and(|stored| stored.lines().eq(text.lines()))
        };
        let changed = Vec::from_iter(files.iter().filter(differs).map(|(file, _)| *file));
        if changed.is_empty() {
            lines.push(format!("{name} is up to date."));
            continue;
        }
        has_changed = true;
        lines.push(
            match replace(&folder, files)
                .map_err(|error| format!("can't replace {name}: {error}"))?
            {
                Some(old) => format!(
                    "Upgraded {name}, which differed from this release in {}. Copy your own changes from {}, and then delete that folder.", changed.join(", "),
                    old.display()
                ),
                None => format!("Upgraded {name}."),
            },
        );
    }
    if named.is_empty() && project.join(lock::FILE).exists() {
        let has_unlocked = lock::forget_own_build(project)
            .map_err(|error| format!("can't change {}: {error}", lock::FILE))?;
        has_changed |= has_unlocked;
        lines.push(if has_unlocked {
            format!(
                "Removed the checksum of the provider's last build from {}.",
                lock::FILE
            )
        } else {
            format!("{} needs no change.", lock::FILE)
        });
    }
    if lines.is_empty() {
        return Err(format!(
            "this folder has no module of homelab in modules/, and no {}. Run the command in your project's folder",
            lock::FILE
        )
        .into());
    }
    lines.extend(has_changed.then(|| {
        "\nNext, read the changelog, and run `tofu init -upgrade` and `tofu apply`.".to_owned()
    }));
    Ok(lines.join("\n"))
}

/// The new files are written here first, so a module never has files of two releases.
fn staging(folder: &Path) -> PathBuf {
    folder.with_extension("homelabctl-new")
}

/// Returns the new name of the old folder. An interrupted run may have renamed it already.
fn replace(folder: &Path, files: &[(&str, &str)]) -> Result<Option<PathBuf>> {
    let new = staging(folder);
    if new.is_dir() {
        fs::remove_dir_all(&new)?;
    }
    new_files::write(&Vec::from_iter(
        files
            .iter()
            .map(|(name, text)| (new.join(name), text.as_bytes())),
    ))?;
    let (mut old, mut number) = (folder.with_extension("old"), 1);
    while old.symlink_metadata().is_ok() {
        number += 1;
        old = folder.with_extension(format!("old{number}"));
    }
    let has_old = folder.is_dir();
    if has_old {
        fs::rename(folder, &old)?;
    }
    fs::rename(new, folder)?;
    Ok(has_old.then_some(old))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_upgrade_replaces_the_whole_module_and_keeps_each_old_one() {
        let project = tempfile::tempdir().expect("a folder");
        let path = |name: &str| project.path().join("modules").join(name);
        assert!(run(project.path(), &[]).is_err());
        fs::create_dir_all(path("proxy")).expect("a folder");
        fs::write(path("proxy/gone.tf"), "first").expect("a file");
        assert!(run(project.path(), &[Module::Proxy, Module::Nats]).is_err());
        run(project.path(), &[]).expect("an upgrade");
        assert!(
            path("proxy/dns.tf").exists()
                && !path("proxy/gone.tf").exists()
                && !path("nats").exists()
        );
        assert!(
            run(project.path(), &[])
                .expect("no change")
                .contains("up to date")
        );

        fs::write(path("proxy/main.tf"), "second").expect("a file");
        let printed = run(project.path(), &[]).expect("an upgrade");
        assert!(printed.contains("in main.tf. Copy"), "{printed}");
        let kept = ["proxy.old/gone.tf", "proxy.old2/main.tf"]
            .map(|name| fs::read_to_string(path(name)).expect("a file"));
        assert_eq!(kept, ["first", "second"]);
    }

    #[test]
    fn only_an_upgrade_of_everything_unlocks_the_provider() {
        let project = tempfile::tempdir().expect("a folder");
        let file = project.path().join(lock::FILE);
        let entry = "provider \"registry.opentofu.org/homelab-ops/homelab\" {\n}\n";
        let locked = || fs::read_to_string(&file).expect("a file");
        fs::write(&file, entry).expect("a file");
        let printed = run(project.path(), &[]).expect("an upgrade without modules");
        assert!(printed.contains("`tofu init -upgrade`"), "{printed}");
        assert_eq!(locked(), "");

        fs::write(&file, entry).expect("a file");
        fs::create_dir_all(project.path().join("modules/proxy")).expect("a folder");
        run(project.path(), &[Module::Proxy]).expect("an upgrade");
        assert_eq!(locked(), entry);
    }

    #[test]
    fn a_second_run_finishes_an_interrupted_upgrade() {
        let project = tempfile::tempdir().expect("a folder");
        let folder = project.path().join("modules/nats");
        fs::create_dir_all(staging(&folder)).expect("a folder");
        run(project.path(), &[]).expect("an upgrade");
        assert!(folder.join("main.tf").exists() && !staging(&folder).exists());
    }
}

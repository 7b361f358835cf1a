//! Turns the config files of mounted folders into `files`.

use std::collections::HashSet;
use std::path::{Path, PathBuf};

use domain_spec::app::file::{MAX_FILE_BYTES, MAX_FILES};

use super::classify::Purpose;
use super::content::{ConfigFile, Content};
use super::parse::Mount;
use crate::compose::app::App;
use crate::compose::conceal::KnownSecrets;
use crate::compose::context::Context;
use crate::compose::files;
use crate::report::Result;

/// Drops the files that another mount of the app hides. A volume gets no files if the app would have too many.
pub(super) fn trim(mounts: &mut [(Purpose, Mount)]) {
    let targets =
        HashSet::<PathBuf>::from_iter(mounts.iter().map(|(_, mount)| mount.target.clone().into()));
    let (mut count, mut bytes) = (0, 0);
    for (purpose, mount) in mounts.iter_mut() {
        match purpose {
            Purpose::ConfigFolder(files)
            | Purpose::Volume {
                content: Content::Config(files),
                ..
            } => {
                files.retain(|file| {
                    Path::new(&file.target)
                        .ancestors()
                        .find(|path| targets.contains(*path))
                        == Some(Path::new(&mount.target))
                });
                count += files.len();
                bytes += files.iter().map(|file| file.metadata.size).sum::<u64>();
            }
            Purpose::File(_) => count += 1,
            _ => {}
        }
    }
    if count > MAX_FILES || bytes > MAX_FILE_BYTES as u64 {
        for (purpose, _) in mounts {
            if let Purpose::Volume {
                content: content @ Content::Config(_),
                ..
            } = purpose
            {
                *content = Content::LeftBehind;
            }
        }
    }
}

/// Leaves the largest single files on the member, until the rest fits into `files`.
pub(super) fn set_large_files_aside(mounts: &mut [(Purpose, Mount)], context: &Context<'_>) {
    let (mut singles, mut bytes) = (Vec::new(), 0_u64);
    for (purpose, _) in mounts {
        match purpose {
            Purpose::File(source) => {
                let path = files::local_path(source, context);
                if let Some(metadata) =
                    path.and_then(|path| context.options.files().metadata(&path).ok())
                {
                    singles.push((metadata.size, source.clone(), purpose));
                }
            }
            Purpose::ConfigFolder(files)
            | Purpose::Volume {
                content: Content::Config(files),
                ..
            } => {
                bytes += files.iter().map(|file| file.metadata.size).sum::<u64>();
            }
            _ => {}
        }
    }
    singles.sort_by_key(|(size, ..)| *size);
    for (size, source, purpose) in singles {
        bytes = bytes.saturating_add(size);
        if bytes > MAX_FILE_BYTES as u64 {
            *purpose = Purpose::LargeFile(source);
        }
    }
}

/// Adds the files of one folder. In a `volume` they are written once, so that the app can edit them.
pub(super) fn add(
    app: &mut App<'_>,
    found: &[ConfigFile],
    volume: Option<&str>,
    mount: &Mount,
    known: &KnownSecrets,
    context: &mut Context<'_>,
) -> Result<()> {
    let (target, location) = (&mount.target, &mount.location);
    // Programs edit their files in /config or /data. One that has an `etc` of its own, as Unbound does, only reads them.
    let is_for_reading =
        !target.starts_with("/etc/") && target.split('/').any(|name| name == "etc");
    let advice = match volume {
        Some(_) if is_for_reading => "If the app edits one, give it `write_once`.",
        Some(_) => "They are written into its volume once, so the app can edit them.",
        None => "If the app writes to it, use a volume instead.",
    };
    let guess = format!("{target} seems to hold config files. {advice}");
    let mut guess = Some(guess.as_str());
    context.report.warn(location, "Your files don't replace the folder. The image's own files there stay visible. Add an empty entry to `files` for one that gets in the way, such as default.conf of nginx.");
    // Unlike the folders of these files, those of a file with `write_once` get its owner.
    let mut mounted = Vec::new();
    for one in found {
        let mut file = files::from_path(
            app,
            &one.source,
            &one.target,
            |text| known.are_in(text),
            location,
            context,
        )?;
        if let Some(owner) = one.owner().filter(|_| !mount.is_read_only) {
            file.set("owner", owner);
        }
        match volume {
            Some(volume) if file.get("secret").is_some() => context.report.warn(location, format!("{} is in no volume, because it counts as a secret, by its content or its mode. If the app shares it, or backups must have the app's edits, remove it from `files` and copy it into the volume {volume}.", one.target)),
            Some(_) if !is_for_reading => {
                file.set("write_once", true);
                context.report.warn(location, "Your later edits of these files don't reach the app. Remove `write_once` from each file that only you edit.");
            }
            _ => {} }
        mounted.extend(
            file.get("write_once")
                .is_none()
                .then_some(Path::new(&one.target)),
        );
        files::add(app, &one.target, file, guess.take(), location, context);
    }
    let mut folders = mounted.into_iter().filter_map(Path::parent);
    if !mount.is_read_only
        && let Some(folder) = folders.find(|folder| *folder != Path::new(&mount.target))
    {
        context.report.warn(location, format!("Subfolders such as {} belong to root. If the app runs as another user and creates files in one, add an entry of `volumes` with its path.", folder.display()));
    }
    Ok(())
}

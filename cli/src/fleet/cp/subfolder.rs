//! The folder of a shared volume that an app mounts with `subpath`.

use std::io::ErrorKind;

use super::empty::has_files;
use super::filesystem::Filesystem;
use super::{Cp, Result};

/// Creates the folder as the app's first start would: with the owner and the mode of the volume.
pub(in crate::fleet) async fn create(volume: &impl Filesystem, subpath: &[String]) -> Result<()> {
    let top = volume.stat("/").await?;
    for length in 1..=subpath.len() {
        let path = format!("/{}", subpath[..length].join("/"));
        match volume.lstat(&path).await {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                let failed =
                    |error| format!("can't create the folder {path:?} of the volume: {error}");
                volume.create_folder(&path).await.map_err(failed)?;
                volume.set_attributes(&path, &top).await.map_err(failed)?;
            }
            found => drop(found?),
        }
    }
    Ok(())
}

/// Lets `--replace` fill only an empty folder. A switch takes a whole volume, and so the files of other apps.
pub(super) async fn check_empty(remote: &impl Filesystem, path: &str, args: &Cp) -> Result<()> {
    if !has_files(remote, path).await? {
        return Ok(());
    }
    let Cp {
        source,
        destination,
        ..
    } = args;
    Err(format!(
        "{destination} has files, and is only a folder of a shared volume, so --replace can't keep them as a rescue volume. \
         Delete them first, or copy over them with `homelabctl cp {}/. {destination}`. Nothing was changed",
        source.trim_end_matches('/')
    )
    .into())
}

//! Writes fetched data to stdout, or under a new name that exists only once the data is complete.

use std::fs::{self, File};
use std::io::{self, Read, Write as _};
use std::path::{Path, PathBuf};

use bytes::{Buf as _, Bytes};
use tempfile::TempDir;
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::task::spawn_blocking;

use super::entry::{Entry, FileType, owner_of};
use crate::fleet::Result;

const BACKLOG: usize = 16;

pub(super) enum Destination {
    Stdout,
    Path { path: PathBuf, unfinished: TempDir },
}

impl Destination {
    pub(super) fn new(path: Option<&Path>) -> Result<Self> {
        let Some(path) = path.filter(|path| *path != Path::new("-")) else {
            return Ok(Self::Stdout);
        };
        if path.symlink_metadata().is_ok() {
            return Err(format!(
                "{} exists already. Give --output a new name",
                path.display()
            )
            .into());
        }
        let folder = path.parent().unwrap_or(Path::new("."));
        let unfinished = private_folder(folder).map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => format!(
                "the folder {} doesn't exist. Create it first",
                folder.display()
            ),
            kind => format!("can't create {}: {kind}", path.display()),
        })?;
        Ok(Self::Path {
            path: path.to_owned(),
            unfinished,
        })
    }

    /// Stores what `send` sends: a file, or the tar archive of a folder. A path gets the attributes of `entry`.
    pub(super) async fn receive<F: Future<Output = Result<()>>>(
        self,
        entry: &Entry,
        send: impl FnOnce(Sender<Bytes>) -> F,
    ) -> Result<()> {
        let r#type = entry.r#type;
        let (sender, chunks) = channel(BACKLOG);
        let names = match &self {
            Self::Stdout => None,
            Self::Path { path, unfinished } => Some((unfinished.path().join("data"), path)),
        };
        let target = names.as_ref().map(|(unfinished, _)| unfinished.clone());
        let writer = spawn_blocking(move || {
            write(
                Chunks {
                    chunks,
                    current: Bytes::new(),
                },
                r#type,
                target,
            )
        });
        let (watcher, sending) = (sender.clone(), send(sender));
        // The writer ends early only after an error, which must also end the download.
        let sent = tokio::select! {
            biased;
            () = watcher.closed() => Ok(()),
            sent = sending => sent,
        };
        drop(watcher);
        let written = writer.await?;
        sent?;
        written?;
        if let Some((unfinished, path)) = names {
            // Only a writable folder can get another parent.
            let writable = Entry {
                mode: entry.mode | 0o600,
                ..entry.clone()
            };
            writable.apply_to(&unfinished)?;
            fs::rename(unfinished, path)?;
            entry.apply_to(path)?;
            if let Some(advice) = entry.lost_owner(path) {
                writeln!(io::stderr(), "{advice}")?;
            }
        }
        Ok(())
    }
}

/// The data of an app may be secret, and gets its mode only at the end.
fn private_folder(parent: &Path) -> io::Result<TempDir> {
    let mut builder = tempfile::Builder::new();
    #[cfg(unix)]
    builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700));
    builder.prefix(".homelabctl-").tempdir_in(parent)
}

/// Keeps the owners if the user is root. Only folders keep their special bits, as in [`Entry::apply_to`].
fn unpack(input: impl Read, top: &Path) -> io::Result<()> {
    fs::create_dir(top)?;
    let mut archive = tar::Archive::new(input);
    archive.set_preserve_ownerships(owner_of(top).is_some_and(|(uid, _)| uid == 0));
    let mut folders = Vec::new();
    for entry in archive.entries()? {
        let mut entry = entry?;
        if entry.header().entry_type().is_dir() {
            folders.push(entry);
        } else {
            entry.unpack_in(top)?;
        }
    }
    // The mode of a folder may forbid writing its content.
    for mut folder in folders.into_iter().rev() {
        folder.set_preserve_permissions(true);
        folder.unpack_in(top)?;
    }
    Ok(())
}

fn write(mut input: Chunks, r#type: FileType, target: Option<PathBuf>) -> io::Result<u64> {
    match target {
        None => io::copy(&mut input, &mut io::stdout().lock())
            .and_then(|count| io::stdout().flush().map(|()| count)),
        Some(folder) if r#type == FileType::Folder => {
            unpack(&mut input, &folder)?;
            io::copy(&mut input, &mut io::sink())
        }
        Some(file) => io::copy(&mut input, &mut File::create_new(file)?),
    }
}

struct Chunks {
    chunks: Receiver<Bytes>,
    current: Bytes,
}

impl Read for Chunks {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.current.is_empty() {
            match self.chunks.blocking_recv() {
                Some(chunk) => self.current = chunk,
                None => return Ok(0),
            }
        }
        (&mut self.current).reader().read(buffer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(unix)]
    #[tokio::test]
    async fn a_fetched_folder_keeps_its_modes_and_as_root_its_owners() {
        use std::os::unix::fs::MetadataExt as _;
        let folder = TempDir::new().expect("a folder");
        let own = owner_of(folder.path()).expect("an owner");
        let (uid, gid) = if own.0 == 0 { (1000, 100) } else { own };
        let mut archive = tar::Builder::new(Vec::new());
        for (name, r#type, mode) in [
            ("shared", tar::EntryType::Directory, 0o2775),
            ("shared/tool", tar::EntryType::Regular, 0o4754),
        ] {
            let mut header = tar::Header::new_gnu();
            header.set_entry_type(r#type);
            header.set_mode(mode);
            header.set_uid(uid.into());
            header.set_gid(gid.into());
            header.set_size(0);
            let added = archive.append_data(&mut header, name, io::empty());
            added.expect("an entry");
        }
        let bytes = Bytes::from(archive.into_inner().expect("an archive"));
        let (path, r#type) = (folder.path().join("old"), FileType::Folder);
        let top = Entry {
            r#type,
            mode: 0o750,
            uid,
            gid,
            ..Entry::default()
        };
        let destination = Destination::new(Some(&path)).expect("a new name");
        let send = |output: Sender<Bytes>| async move { Ok(output.send(bytes).await?) };
        destination.receive(&top, send).await.expect("a folder");
        for (name, mode) in [("", 0o750), ("shared", 0o2775), ("shared/tool", 0o754)] {
            let seen = path.join(name).metadata().expect("an entry");
            assert_eq!(
                (seen.mode() & 0o7777, seen.uid(), seen.gid()),
                (mode, uid, gid),
                "{name}"
            );
        }
    }

    #[tokio::test]
    async fn a_broken_download_leaves_no_file() {
        let folder = TempDir::new().expect("a folder");
        let destination = Destination::new(Some(&folder.path().join("note"))).expect("a new name");
        let broken = |output: Sender<Bytes>| async move {
            output.send("half".into()).await?;
            Err("the connection broke".into())
        };
        destination
            .receive(&Entry::default(), broken)
            .await
            .expect_err("a failure");
        assert_eq!(fs::read_dir(folder.path()).expect("a list").count(), 0);
    }
}

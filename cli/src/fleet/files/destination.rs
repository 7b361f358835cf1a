//! Writes fetched data to stdout, or under a new name that exists only once the data is complete.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use bytes::{Buf as _, Bytes};
use tempfile::TempDir;
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::task::spawn_blocking;

use super::FileType;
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
        let unfinished = TempDir::with_prefix_in(".homelabctl-", folder).map_err(|error| {
            match error.kind() {
                io::ErrorKind::NotFound => format!(
                    "the folder {} doesn't exist. Create it first",
                    folder.display()
                ),
                kind => format!("can't create {}: {kind}", path.display()),
            }
        })?;
        Ok(Self::Path {
            path: path.to_owned(),
            unfinished,
        })
    }

    /// Stores what `send` sends: a file, or the tar archive of a folder.
    pub(super) async fn receive<F: Future<Output = Result<()>>>(
        self,
        r#type: FileType,
        send: impl FnOnce(Sender<Bytes>) -> F,
    ) -> Result<()> {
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
        Ok(names.map_or(Ok(()), |(unfinished, path)| fs::rename(unfinished, path))?)
    }
}

fn write(mut input: Chunks, r#type: FileType, target: Option<PathBuf>) -> io::Result<u64> {
    match target {
        None => io::copy(&mut input, &mut io::stdout().lock())
            .and_then(|count| io::Write::flush(&mut io::stdout()).map(|()| count)),
        Some(folder) if r#type == FileType::Folder => {
            tar::Archive::new(&mut input).unpack(folder)?;
            io::copy(&mut input, &mut io::sink())
        }
        Some(file) => {
            let mut options = File::options();
            // The data of an app may be secret.
            #[cfg(unix)]
            std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
            io::copy(
                &mut input,
                &mut options.write(true).create_new(true).open(file)?,
            )
        }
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

    #[tokio::test]
    async fn a_broken_download_leaves_no_file() {
        let folder = TempDir::new().expect("a folder");
        let destination = Destination::new(Some(&folder.path().join("note"))).expect("a new name");
        let broken = |output: Sender<Bytes>| async move {
            output.send("half".into()).await?;
            Err("the connection broke".into())
        };
        destination
            .receive(FileType::File, broken)
            .await
            .expect_err("a failure");
        assert_eq!(fs::read_dir(folder.path()).expect("a list").count(), 0);
    }
}

//! Reads the files of a volume over SFTP.

use std::io;

use bytes::Bytes;
use incus::UpgradedStream;
use russh_sftp::client::error::Error;
use russh_sftp::client::{Config, SftpSession};
use russh_sftp::protocol::StatusCode;
use tar::{Builder, EntryType, Header};
use tokio::io::AsyncReadExt as _;
use tokio::sync::Mutex;
use tokio::sync::mpsc::Sender;

use super::{Entry, FileType, Tree};
use crate::fleet::Result;

/// The most that the server of Incus sends in one response.
const CHUNK: u32 = 32 << 10;
const TIMEOUT_SECONDS: u64 = 120;
const TAR_BLOCK: u64 = 512;

pub(super) struct Volume {
    session: SftpSession,
    /// The paths that an archive lacks. The SFTP client can't name a file whose name isn't UTF-8.
    skipped: Mutex<Vec<String>>,
}

impl Volume {
    pub(super) async fn open(stream: UpgradedStream) -> Result<Self> {
        let config = Config {
            request_timeout_secs: TIMEOUT_SECONDS,
            ..Config::default()
        };
        Ok(Self {
            session: SftpSession::new_with_config(stream, config).await?,
            skipped: Mutex::default(),
        })
    }

    /// Fails if an archive has left out a file.
    pub(super) fn check_complete(self) -> Result<()> {
        let skipped = self.skipped.into_inner();
        let Some(first) = skipped.first() else {
            return Ok(());
        };
        Err(format!("the result lacks the entries whose names aren't UTF-8: {} in all, such as {first:?}. It has all other files. Fetch the folder from a backup to get them too", skipped.len()).into())
    }

    async fn entries(&self, folder: &str) -> Result<Vec<Entry>> {
        let listed = self
            .session
            .read_dir(folder)
            .await
            .map_err(|error| format!("listing {folder:?}: {error}"))?;
        Ok(listed
            .map(|one| Entry::from_sftp(one.file_name(), &one.metadata()))
            .collect())
    }

    /// Returns the number of bytes.
    async fn copy(&self, path: &str, output: &Sender<Bytes>) -> Result<u64> {
        let mut file = self
            .session
            .open(path)
            .await
            .map_err(|error| format!("opening {path:?}: {error}"))?;
        let mut sent = 0;
        loop {
            let mut chunk = Vec::with_capacity(CHUNK as usize);
            match file.read_buf(&mut chunk).await? {
                0 => return Ok(sent),
                count => sent += count as u64,
            }
            output.send(chunk.into()).await?;
        }
    }

    /// Sends one entry of a tar archive. Like restic, leaves out sockets, pipes and devices.
    async fn archive(
        &self,
        path: &str,
        name: &str,
        entry: &Entry,
        output: &Sender<Bytes>,
    ) -> Result<()> {
        let (mut builder, mut header) = (Builder::new(Vec::new()), Header::new_gnu());
        header.set_size(entry.size);
        header.set_mode(entry.mode & 0o7777);
        header.set_uid(entry.uid.into());
        header.set_gid(entry.gid.into());
        header.set_mtime(entry.mtime.as_second().unsigned_abs());
        header.set_entry_type(match entry.r#type {
            FileType::File => EntryType::Regular,
            FileType::Folder => EntryType::Directory,
            FileType::Link => EntryType::Symlink,
            FileType::Other => return Ok(()),
        });
        match entry.r#type {
            FileType::Link => {
                builder.append_link(&mut header, name, self.session.read_link(path).await?)?
            }
            // The builder can't wait for the content, so it writes only the header.
            _ => builder.append_data(&mut header, name, io::empty())?,
        }
        output
            .send(core::mem::take(builder.get_mut()).into())
            .await?;
        if entry.size > 0 {
            if self.copy(path, output).await? != entry.size {
                return Err(format!("{name:?} has changed while it was read").into());
            }
            let padding = entry.size.next_multiple_of(TAR_BLOCK) - entry.size;
            output
                .send(vec![0; usize::try_from(padding)?].into())
                .await?;
        }
        Ok(())
    }
}

impl Tree for Volume {
    async fn list(&self, path: &str) -> Result<Option<(Entry, Vec<Entry>)>> {
        let own = match self.session.symlink_metadata(path).await {
            Err(Error::Status(status))
                if status.status_code == StatusCode::NoSuchFile
                    || status.error_message.ends_with("not a directory") =>
            {
                return Ok(None);
            }
            found => Entry::from_sftp(
                path.rsplit('/').next().unwrap_or_default().to_owned(),
                &found?,
            ),
        };
        let entries = match own.r#type {
            FileType::Folder => self.entries(path).await?,
            _ => Vec::new(),
        };
        Ok(Some((own, entries)))
    }

    async fn send_file(&self, path: &str, output: Sender<Bytes>) -> Result<()> {
        self.copy(path, &output).await.map(drop)
    }

    async fn send_folder(&self, path: &str, output: Sender<Bytes>) -> Result<()> {
        let (top, mut folders) = (path.trim_end_matches('/'), vec![String::new()]);
        while let Some(folder) = folders.pop() {
            for entry in self.entries(&format!("{top}/{folder}")).await? {
                let name = format!("{folder}{}", entry.name);
                let path = format!("{top}/{name}");
                if entry.name.contains(char::REPLACEMENT_CHARACTER)
                    && self.session.symlink_metadata(&path).await.is_err()
                {
                    self.skipped.lock().await.push(name);
                    continue;
                }
                self.archive(&path, &name, &entry, &output).await?;
                folders.extend((entry.r#type == FileType::Folder).then(|| name + "/"));
            }
        }
        Ok(output
            .send(Builder::new(Vec::new()).into_inner()?.into())
            .await?)
    }
}

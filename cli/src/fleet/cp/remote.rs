//! The files of an instance, a volume or a Docker host, over SFTP.

use std::io::{self, ErrorKind, Result};

use russh_sftp::client::RawSftpSession;
use russh_sftp::client::error::Error;
use russh_sftp::protocol::{FileAttributes, OpenFlags, SftpHandle, StatusCode};
use tokio::io::{AsyncRead, AsyncWrite};

use super::filesystem::Filesystem;
use super::hard_links::Inode;
use crate::fleet::files::entry::Entry;

/// A request also waits for the megabytes before it, on a slow uplink.
const TIMEOUT_SECONDS: u64 = 600;

pub(in crate::fleet) struct Remote(RawSftpSession);

impl Remote {
    pub(in crate::fleet) async fn open(
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    ) -> Result<Self> {
        let session = RawSftpSession::new(stream);
        session.set_timeout(TIMEOUT_SECONDS);
        session.init().await.map_err(to_io)?;
        Ok(Self(session))
    }

    /// Returns the absolute path without symbolic links.
    pub(in crate::fleet) async fn canonicalize(&self, path: &str) -> Result<String> {
        let mut names = self.0.realpath(path).await.map_err(to_io)?.files;
        Ok(names.pop().ok_or(ErrorKind::NotFound)?.filename)
    }
}

impl Filesystem for Remote {
    type File = SftpHandle;
    const CHUNK: u32 = 32 << 10;

    async fn stat(&self, path: &str) -> Result<Entry> {
        Ok(Entry::from_sftp(
            String::new(),
            &self.0.stat(path).await.map_err(to_io)?.attrs,
        ))
    }

    async fn lstat(&self, path: &str) -> Result<Entry> {
        Ok(Entry::from_sftp(
            String::new(),
            &self.0.lstat(path).await.map_err(to_io)?.attrs,
        ))
    }

    async fn list(&self, path: &str) -> Result<Vec<(Entry, Option<Inode>)>> {
        let (folder, mut entries) = (
            self.0.opendir(path).await.map_err(to_io)?.handle,
            Vec::new(),
        );
        while let Some(batch) = before_end(self.0.readdir(&folder).await)? {
            // OpenSSH also lists these two.
            let files = batch.files.into_iter();
            let files = files.filter(|one| ![".", ".."].contains(&one.filename.as_str()));
            entries.extend(files.map(|one| {
                (
                    Entry::from_sftp(one.filename, &one.attrs),
                    shared_inode(&one.longname),
                )
            }));
        }
        self.close(folder).await?;
        Ok(entries)
    }

    async fn read_link(&self, path: &str) -> Result<String> {
        Ok(self
            .0
            .readlink(path)
            .await
            .map_err(to_io)?
            .files
            .pop()
            .ok_or(ErrorKind::NotFound)?
            .filename)
    }

    async fn open(&self, path: &str) -> Result<SftpHandle> {
        Ok(self
            .0
            .open(path, OpenFlags::READ, FileAttributes::empty())
            .await
            .map_err(to_io)?
            .handle)
    }

    async fn read(&self, file: &SftpHandle, offset: u64) -> Result<Vec<u8>> {
        Ok(before_end(self.0.read(file, offset, Self::CHUNK).await)?
            .map(|read| read.data)
            .unwrap_or_default())
    }

    async fn create(&self, path: &str) -> Result<SftpHandle> {
        let private = FileAttributes {
            permissions: Some(0o600),
            ..FileAttributes::empty()
        };
        Ok(self
            .0
            .open(
                path,
                OpenFlags::WRITE | OpenFlags::CREATE | OpenFlags::EXCLUDE,
                private,
            )
            .await
            .map_err(to_io)?
            .handle)
    }

    async fn write(&self, file: &SftpHandle, offset: u64, data: Vec<u8>) -> Result<()> {
        done(self.0.write(file, offset, data).await)
    }

    async fn close(&self, file: SftpHandle) -> Result<()> {
        done(self.0.close(file).await)
    }

    async fn create_folder(&self, path: &str) -> Result<()> {
        done(self.0.mkdir(path, FileAttributes::empty()).await)
    }

    async fn create_hard_link(&self, path: &str, original: &str) -> Result<()> {
        done(self.0.hardlink(original, path).await)
    }

    async fn create_link(&self, path: &str, target: &str) -> Result<()> {
        // Like OpenSSH, the server of Incus expects the two paths in the reverse of the standard's order.
        done(self.0.symlink(target, path).await)
    }

    async fn set_attributes(&self, path: &str, entry: &Entry) -> Result<()> {
        let time = Some(entry.mtime.as_second().try_into().unwrap_or(0));
        // The owner comes first, because a change of it clears the setuid bit.
        done(
            self.0
                .setstat(
                    path,
                    FileAttributes {
                        uid: Some(entry.uid),
                        gid: Some(entry.gid),
                        ..FileAttributes::empty()
                    },
                )
                .await,
        )?;
        done(
            self.0
                .setstat(
                    path,
                    FileAttributes {
                        permissions: Some(entry.mode & 0o7777),
                        atime: time,
                        mtime: time,
                        ..FileAttributes::empty()
                    },
                )
                .await,
        )
    }

    async fn rename(&self, from: &str, to: &str) -> Result<()> {
        done(self.0.rename(from, to).await)
    }

    async fn remove(&self, path: &str) -> Result<()> {
        done(self.0.remove(path).await)
    }

    async fn remove_folder(&self, path: &str) -> Result<()> {
        done(self.0.rmdir(path).await)
    }
}

/// SFTP has no inode numbers. Only the long name, a line as from `ls -l`, has the number of links.
fn shared_inode(long_name: &str) -> Option<Inode> {
    let links: u64 = long_name.split_whitespace().nth(1)?.parse().ok()?;
    (links > 1).then_some(Inode { id: None })
}

fn done<T>(result: core::result::Result<T, Error>) -> Result<()> {
    result.map(drop).map_err(to_io)
}

fn before_end<T>(result: core::result::Result<T, Error>) -> Result<Option<T>> {
    match result {
        Err(Error::Status(status)) if status.status_code == StatusCode::Eof => Ok(None),
        other => other.map(Some).map_err(to_io),
    }
}

fn to_io(error: Error) -> io::Error {
    match error {
        Error::Status(status) if status.status_code == StatusCode::NoSuchFile => {
            ErrorKind::NotFound.into()
        }
        // The message begins with the call and its path.
        Error::Status(status) => {
            io::Error::other(status.error_message.rsplit(": ").next().unwrap_or_default())
        }
        other => io::Error::other(format!("the connection has failed: {other}")),
    }
}

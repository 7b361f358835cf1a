//! Copies a folder from one stopped container into another, over SFTP.

use std::io;

use futures_util::{TryStreamExt as _, stream};
use russh_sftp::client::SftpSession;
use russh_sftp::protocol::FileAttributes;
use tokio::io::{BufReader, copy_buf};

use crate::cluster::Cluster;
use crate::error::Error;

const PARALLEL_FILES: usize = 16;
const BUFFER_BYTES: usize = 256 << 10;

/// The timeout for one SFTP request. It is long, because a request also queues behind the data of the other files.
const TIMEOUT_SECONDS: u64 = 600;

pub(crate) struct Tree(SftpSession);

impl Tree {
    pub(crate) async fn of_instance(cluster: &Cluster, name: &str) -> Result<Self, Error> {
        let request = incus::file::sftp(&cluster.project, name);
        let session = SftpSession::new(cluster.client.open_stream(request).await?).await;
        let session = session
            .map_err(|error| Error::refused(format!("can't open the files of {name}: {error}")))?;
        session.set_timeout(TIMEOUT_SECONDS);
        Ok(Self(session))
    }

    /// Copies folders, files and symbolic links with their owners, modes and times. Overwrites what `to` has.
    pub(crate) async fn copy(
        &self,
        to: &Self,
        top: &str,
        is_skipped: impl Fn(&str) -> bool,
    ) -> io::Result<()> {
        let mut folders = vec![(top.to_owned(), self.0.metadata(top).await?)];
        let (mut files, mut next) = (Vec::new(), 0);
        while let Some((folder, _)) = folders.get(next).cloned() {
            next += 1;
            if !to.0.try_exists(&folder).await? {
                to.0.create_dir(&folder).await?;
            }
            for entry in self.0.read_dir(&folder).await? {
                let found = (format!("{folder}/{}", entry.file_name()), entry.metadata());
                let r#type = entry.file_type();
                if r#type.is_dir() {
                    folders.push(found);
                } else if (r#type.is_file() || r#type.is_symlink()) && !is_skipped(&found.0) {
                    files.push(Ok(found));
                }
            }
        }
        let copy = |(path, attributes)| self.copy_file(to, path, attributes);
        stream::iter(files)
            .try_for_each_concurrent(PARALLEL_FILES, copy)
            .await?;
        for (folder, attributes) in &folders {
            to.set_attributes(folder, attributes).await?;
        }
        Ok(())
    }

    async fn copy_file(
        &self,
        to: &Self,
        path: String,
        attributes: FileAttributes,
    ) -> io::Result<()> {
        // Remove the path first, because a write would follow a symlink. If that fails, the next request fails or
        // overwrites it.
        let _ = to.0.remove_file(&path).await;
        if attributes.file_type().is_symlink() {
            // Like OpenSSH, the server of Incus expects the two paths in the reverse of the standard's order.
            return Ok(to.0.symlink(self.0.read_link(&path).await?, &path).await?);
        }
        let mut source = BufReader::with_capacity(BUFFER_BYTES, self.0.open(&path).await?);
        let mut target = to.0.create(&path).await?;
        copy_buf(&mut source, &mut target).await?;
        target.close().await?;
        to.set_attributes(&path, &attributes).await
    }

    async fn set_attributes(&self, path: &str, from: &FileAttributes) -> io::Result<()> {
        // The owner comes first, because a change of it clears the setuid bit.
        let owner = FileAttributes {
            uid: from.uid,
            gid: from.gid,
            ..FileAttributes::empty()
        };
        let rest = FileAttributes {
            permissions: from.permissions.map(|mode| mode & 0o7777),
            atime: from.mtime,
            mtime: from.mtime,
            ..FileAttributes::empty()
        };
        self.0.set_metadata(path, owner).await?;
        Ok(self.0.set_metadata(path, rest).await?)
    }
}

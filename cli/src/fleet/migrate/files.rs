//! Lets the converter read the files of the Docker host. Each call blocks, so it needs a thread outside of the runtime.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fmt, io};

use convert::compose::{Files, Metadata};
use tokio::runtime::Handle;

use crate::fleet::cp::{Filesystem, Remote};
use crate::fleet::files::entry::FileType;

pub(super) struct HostFiles {
    pub(super) remote: Arc<Remote>,
    pub(super) runtime: Handle,
}

impl fmt::Debug for HostFiles {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("the files of the Docker host")
    }
}

impl Files for HostFiles {
    fn read(&self, path: &Path, limit: u64) -> io::Result<Vec<u8>> {
        self.runtime.block_on(async {
            let remote = &*self.remote;
            let file = Filesystem::open(remote, &path.to_string_lossy()).await?;
            let mut bytes = Vec::new();
            while (bytes.len() as u64) < limit {
                let chunk = remote.read(&file, bytes.len() as u64).await?;
                if chunk.is_empty() {
                    break;
                }
                bytes.extend(chunk);
            }
            remote.close(file).await?;
            bytes.truncate(limit.try_into().unwrap_or(usize::MAX));
            Ok(bytes)
        })
    }

    fn metadata(&self, path: &Path) -> io::Result<Metadata> {
        let path = path.to_string_lossy();
        let entry = self.runtime.block_on(self.remote.stat(&path))?;
        Ok(Metadata {
            is_file: entry.r#type == FileType::File,
            is_folder: entry.r#type == FileType::Folder,
            size: entry.size,
            mode: entry.mode,
            uid: entry.uid,
            gid: entry.gid,
        })
    }

    fn list(&self, folder: &Path) -> io::Result<Vec<OsString>> {
        let folder = folder.to_string_lossy();
        let entries = self.runtime.block_on(self.remote.list(&folder))?;
        Ok(entries
            .into_iter()
            .map(|(one, _)| one.name.into())
            .collect())
    }

    fn canonicalize(&self, path: &Path) -> io::Result<PathBuf> {
        let path = path.to_string_lossy();
        Ok(self
            .runtime
            .block_on(self.remote.canonicalize(&path))?
            .into())
    }
}

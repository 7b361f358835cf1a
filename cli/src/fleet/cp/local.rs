//! The files of this computer.

use std::fs::{self, File, Metadata};
use std::io::{self, Read as _, Result, Seek as _, SeekFrom, Write as _};
#[cfg(unix)]
use std::os::unix::fs::{self as unix, MetadataExt as _, OpenOptionsExt as _};

use super::filesystem::Filesystem;
use super::hard_links::Inode;
use crate::fleet::files::entry::{Entry, FileType};

pub(super) struct Local;

impl Filesystem for Local {
    type File = File;
    /// The SFTP server of Incus takes packets below 256 KiB.
    const CHUNK: u32 = 252 << 10;

    async fn stat(&self, path: &str) -> Result<Entry> {
        entry(String::new(), &fs::metadata(path)?)
    }

    async fn lstat(&self, path: &str) -> Result<Entry> {
        entry(String::new(), &fs::symlink_metadata(path)?)
    }

    async fn list(&self, path: &str) -> Result<Vec<(Entry, Option<Inode>)>> {
        fs::read_dir(path)?
            .map(|one| {
                let one = one?;
                let name = one.file_name().to_string_lossy().into_owned();
                let metadata = one.metadata()?;
                Ok((entry(name, &metadata)?, shared_inode(&metadata)))
            })
            .collect()
    }

    async fn read_link(&self, path: &str) -> Result<String> {
        Ok(fs::read_link(path)?.to_string_lossy().into_owned())
    }

    async fn open(&self, path: &str) -> Result<File> {
        File::open(path)
    }

    async fn read(&self, mut file: &File, offset: u64) -> Result<Vec<u8>> {
        let mut data = Vec::with_capacity(Self::CHUNK as usize);
        file.seek(SeekFrom::Start(offset))?;
        file.take(Self::CHUNK.into()).read_to_end(&mut data)?;
        Ok(data)
    }

    async fn create(&self, path: &str) -> Result<File> {
        let mut options = File::options();
        #[cfg(unix)]
        options.mode(0o600);
        options.write(true).create_new(true).open(path)
    }

    async fn write(&self, mut file: &File, offset: u64, data: Vec<u8>) -> Result<()> {
        file.seek(SeekFrom::Start(offset))?;
        file.write_all(&data)
    }

    async fn close(&self, _file: File) -> Result<()> {
        Ok(())
    }

    async fn create_folder(&self, path: &str) -> Result<()> {
        fs::create_dir(path)
    }

    async fn create_hard_link(&self, path: &str, original: &str) -> Result<()> {
        fs::hard_link(original, path)
    }

    async fn create_link(&self, path: &str, target: &str) -> Result<()> {
        #[cfg(unix)]
        return unix::symlink(target, path);
        #[cfg(windows)]
        std::os::windows::fs::symlink_file(target, path)
    }

    async fn set_attributes(&self, path: &str, entry: &Entry) -> Result<()> {
        entry.apply_to(path.as_ref())
    }

    async fn rename(&self, from: &str, to: &str) -> Result<()> {
        fs::rename(from, to)
    }

    async fn remove(&self, path: &str) -> Result<()> {
        fs::remove_file(path)
    }

    async fn remove_folder(&self, path: &str) -> Result<()> {
        fs::remove_dir(path)
    }
}

#[cfg(unix)]
fn shared_inode(metadata: &Metadata) -> Option<Inode> {
    (metadata.nlink() > 1).then(|| Inode {
        id: Some((metadata.dev(), metadata.ino())),
    })
}

/// On Windows, stable Rust has neither the id of a file nor its number of links.
#[cfg(not(unix))]
fn shared_inode(_metadata: &Metadata) -> Option<Inode> {
    None
}

fn entry(name: String, metadata: &Metadata) -> Result<Entry> {
    let (r#type, size) = match metadata.file_type() {
        kind if kind.is_file() => (FileType::File, metadata.len()),
        kind if kind.is_dir() => (FileType::Folder, 0),
        kind if kind.is_symlink() => (FileType::Link, 0),
        _ => (FileType::Other, 0),
    };
    #[cfg(unix)]
    let (mode, uid, gid) = (metadata.mode(), metadata.uid(), metadata.gid());
    #[cfg(not(unix))]
    let (mode, uid, gid) = (if metadata.is_dir() { 0o755 } else { 0o644 }, 0, 0);
    Ok(Entry {
        name,
        r#type,
        size,
        mode,
        uid,
        gid,
        mtime: metadata.modified()?.try_into().map_err(io::Error::other)?,
    })
}

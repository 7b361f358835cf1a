//! What a copy needs of each side. Paths have forward slashes.

use std::io::Result;

use super::hard_links::Inode;
use crate::fleet::files::entry::Entry;

pub(in crate::fleet) trait Filesystem {
    type File;
    /// The most bytes that one read returns.
    const CHUNK: u32;

    /// Follows links.
    async fn stat(&self, path: &str) -> Result<Entry>;
    async fn lstat(&self, path: &str) -> Result<Entry>;
    /// Only an entry with several names has an inode.
    async fn list(&self, path: &str) -> Result<Vec<(Entry, Option<Inode>)>>;
    async fn read_link(&self, path: &str) -> Result<String>;
    async fn open(&self, path: &str) -> Result<Self::File>;
    /// Returns fewer bytes only at the end of the file.
    async fn read(&self, file: &Self::File, offset: u64) -> Result<Vec<u8>>;

    /// Fails if the path exists. Only the owner can read the new file.
    async fn create(&self, path: &str) -> Result<Self::File>;
    async fn write(&self, file: &Self::File, offset: u64, data: Vec<u8>) -> Result<()>;
    async fn close(&self, file: Self::File) -> Result<()>;
    async fn create_folder(&self, path: &str) -> Result<()>;
    async fn create_link(&self, path: &str, target: &str) -> Result<()>;
    async fn create_hard_link(&self, path: &str, original: &str) -> Result<()>;
    /// Sets the owner, the mode and the time of a file or a folder.
    async fn set_attributes(&self, path: &str, entry: &Entry) -> Result<()>;
    /// Replaces a file or a link at `to`.
    async fn rename(&self, from: &str, to: &str) -> Result<()>;
    async fn remove(&self, path: &str) -> Result<()>;
    /// Fails unless the folder is empty.
    async fn remove_folder(&self, path: &str) -> Result<()>;
}

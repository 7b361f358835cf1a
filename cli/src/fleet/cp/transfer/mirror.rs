//! Makes a folder equal to the source, and copies only what differs from an earlier pass.

use std::collections::{HashMap, HashSet};

use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use jiff::{SignedDuration, Timestamp};

use super::{CONCURRENT_FILES, Filesystem, Transfer, failed, join};
use crate::fleet::Result;
use crate::fleet::files::entry::{Entry, FileType};

/// A younger file can change again without getting a new time: within the same second, or through a mapped page that
/// Linux has not written yet.
const SETTLING_TIME: SignedDuration = SignedDuration::from_secs(120);

#[derive(Clone, Copy)]
pub(in crate::fleet) enum Pass {
    /// Programs still write to the source. Its clock had this time before the scan.
    Early(Timestamp),
    /// Nothing writes to the source.
    Last,
}

impl<S: Filesystem> Transfer<'_, S> {
    /// Deletes what only the existing folder `target` has, and copies the rest. Returns the lines that tell the result.
    pub(in crate::fleet) async fn mirror(
        mut self,
        to: &impl Filesystem,
        target: &str,
        pass: Pass,
    ) -> Result<Vec<String>> {
        if !self.is_folder() {
            return Err(format!("{:?} is no folder", self.root).into());
        }
        let existing = Transfer::scan(to, target, None).await?.entries;
        let types = self.entries.iter().map(|one| (&one.name, one.r#type));
        let types = HashMap::<_, _>::from_iter(types);
        let (existing, surplus): (Vec<_>, Vec<_>) = existing
            .iter()
            .partition(|one| types.get(&one.name) == Some(&one.r#type));
        remove(to, target, &surplus).await?;

        let existing = HashMap::<_, _>::from_iter(existing.iter().map(|one| (&one.name, *one)));
        let entries = &self.entries;
        let is_current = |index: &usize| {
            let (wanted, found) = (&entries[*index], existing.get(&entries[*index].name));
            // A listing doesn't have the targets of links.
            wanted.r#type != FileType::Link && found.is_some_and(|found| is_same(wanted, found))
        };
        let names = &mut self.files.names;
        names.retain(|names| !names.iter().all(is_current));
        // A folder gets a new time when a name in it changes.
        let written = names.iter().flatten().map(|index| &entries[*index]);
        let created = entries
            .iter()
            .filter(|one| !existing.contains_key(&one.name));
        let touched = written.chain(created).chain(surplus);
        let touched = touched.filter_map(|one| Some(one.name.rsplit_once('/')?.0));
        let touched = HashSet::<_>::from_iter(touched);
        self.unchanged_folders = (0..entries.len())
            .filter(|index| is_current(index) && !touched.contains(&*entries[*index].name))
            .collect();

        if let Pass::Early(now) = pass {
            self.is_live = true;
            // With this time, the next pass copies the file again.
            let is_young = |one: &&mut Entry| now.duration_since(one.mtime) < SETTLING_TIME;
            for entry in self.entries.iter_mut().filter(is_young) {
                entry.mtime = Timestamp::UNIX_EPOCH;
            }
        }
        self.replaces_top = true;
        self.run(to, target).await
    }
}

/// SFTP has the time in whole seconds.
fn is_same(one: &Entry, other: &Entry) -> bool {
    let properties = |entry: &Entry| {
        let size = (entry.r#type == FileType::File).then_some(entry.size);
        let time = entry.mtime.as_second();
        (size, time, entry.mode & 0o7777, entry.uid, entry.gid)
    };
    properties(one) == properties(other)
}

/// Deletes `entries`, in which folders come before their content.
async fn remove(filesystem: &impl Filesystem, root: &str, entries: &[&Entry]) -> Result<()> {
    let (folders, files): (Vec<&Entry>, Vec<&Entry>) = entries
        .iter()
        .partition(|one| one.r#type == FileType::Folder);
    stream::iter(files)
        .map(async |file| {
            let path = join(root, &file.name);
            let removed = filesystem.remove(&path).await;
            removed.map_err(failed("delete", &path))
        })
        .buffer_unordered(CONCURRENT_FILES)
        .try_collect::<()>()
        .await?;
    for folder in folders.iter().rev() {
        let path = join(root, &folder.name);
        let removed = filesystem.remove_folder(&path).await;
        removed.map_err(failed("delete", &path))?;
    }
    Ok(())
}

#[cfg(all(test, unix))]
mod tests {
    use std::fs::{self, File};
    use std::os::unix::fs::{FileExt as _, MetadataExt as _, symlink};
    use std::path::Path;
    use std::time::{Duration, SystemTime};

    use tempfile::{TempDir, tempdir};

    use super::*;
    use crate::fleet::cp::Local;

    struct Folders(TempDir, TempDir);

    impl Folders {
        fn new() -> Self {
            Self(tempdir().expect("a folder"), tempdir().expect("a folder"))
        }

        /// Writes a file of the source, which was changed this many seconds ago.
        fn write(&self, name: &str, text: &str, age: u64) -> SystemTime {
            let time =
                SystemTime::try_from(Timestamp::now()).expect("a time") - Duration::from_secs(age);
            self.write_at(name, text, time);
            time
        }

        fn write_at(&self, name: &str, text: &str, time: SystemTime) {
            let path = self.0.path().join(name);
            fs::create_dir_all(path.parent().expect("a folder")).expect("a folder");
            fs::write(&path, text).expect("a file");
            let file = File::open(path).expect("a file");
            file.set_modified(time).expect("a time");
        }

        async fn mirror(&self, pass: Pass) -> String {
            let [source, target] = [&self.0, &self.1].map(|one| one.path().to_string_lossy());
            let transfer = Transfer::scan(&Local, &source, None).await.expect("a scan");
            let lines = transfer.mirror(&Local, &target, pass).await;
            lines.expect("a copy").join(" ")
        }

        fn assert_equal(&self) {
            assert_eq!(describe(self.1.path()), describe(self.0.path()));
        }
    }

    fn describe(path: &Path) -> String {
        let metadata = path.symlink_metadata().expect("metadata");
        if metadata.is_symlink() {
            return format!("{:?}", path.read_link());
        }
        let mut children = Vec::from_iter(
            path.read_dir()
                .into_iter()
                .flatten()
                .flatten()
                .map(|child| format!("{:?}: {}", child.file_name(), describe(&child.path()))),
        );
        children.sort();
        let (mode, time, links) = (metadata.mode(), metadata.mtime(), metadata.nlink());
        format!(
            "{mode:o} {time} {links} {:?} {children:?}",
            fs::read(path).ok()
        )
    }

    #[tokio::test]
    async fn the_last_pass_copies_only_the_changes_and_leaves_equal_folders() {
        let folders = Folders::new();
        let source = folders.0.path();
        for name in [
            "same/a",
            "edited",
            "gone/deep/b",
            "to-folder",
            "to-file/c",
            "linked",
        ] {
            folders.write(name, "old", 9000);
        }
        symlink("one", source.join("link")).expect("a link");
        folders.mirror(Pass::Early(Timestamp::now())).await;
        folders.write("edited", "new", 0);
        for name in ["gone", "to-file"] {
            fs::remove_dir_all(source.join(name)).expect("deleted");
        }
        for name in ["to-folder", "link"] {
            fs::remove_file(source.join(name)).expect("deleted");
        }
        folders.write("to-folder/d", "new", 0);
        folders.write("to-file", "new", 0);
        symlink("two", source.join("link")).expect("a link");
        fs::hard_link(source.join("linked"), source.join("second")).expect("a link");
        assert_eq!(
            folders.mirror(Pass::Last).await,
            "Copied 6 files (12 bytes)."
        );
        folders.assert_equal();
    }

    #[tokio::test]
    async fn a_write_that_keeps_the_size_and_the_time_is_not_lost() {
        let folders = Folders::new();
        let time = folders.write("table", "old", 20);
        folders.mirror(Pass::Early(Timestamp::now())).await;
        folders.write_at("table", "new", time);
        folders.mirror(Pass::Last).await;
        folders.assert_equal();
    }

    #[tokio::test]
    async fn only_an_early_pass_accepts_a_file_that_vanishes_or_shrinks() {
        for (pass, is_ok) in [(Pass::Early(Timestamp::now()), true), (Pass::Last, false)] {
            let folders = Folders::new();
            folders.write("journal", "long", 0);
            folders.write("lock", "", 0);
            let [source, target] = [&folders.0, &folders.1].map(|one| one.path().to_string_lossy());
            let transfer = Transfer::scan(&Local, &source, None).await.expect("a scan");
            folders.write("journal", "", 0);
            fs::remove_file(folders.0.path().join("lock")).expect("deleted");
            assert_eq!(transfer.mirror(&Local, &target, pass).await.is_ok(), is_ok);
        }
    }

    #[tokio::test]
    async fn a_sparse_file_keeps_its_holes_and_its_size() {
        let folders = Folders::new();
        let file = File::create(folders.0.path().join("disk")).expect("a file");
        file.write_all_at(b"data", 4 << 20).expect("a write");
        file.set_len(16 << 20).expect("a size");
        folders.mirror(Pass::Last).await;
        let [source, copy] = [&folders.0, &folders.1].map(|one| one.path().join("disk"));
        assert!(fs::read(source).ok() == fs::read(&copy).ok());
        assert!(copy.metadata().expect("a copy").blocks() * 512 < 1 << 20);
    }
}

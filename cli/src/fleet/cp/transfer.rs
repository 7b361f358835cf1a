//! Copies a tree from one file system to another.

mod mirror;
mod writer;

use std::collections::{HashMap, HashSet};
use std::io::{self, ErrorKind};

use domain_automation::usage::size;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};

use super::filesystem::Filesystem;
use super::hard_links::{Files, Inode};
use crate::fleet::Result;
use crate::fleet::files::entry::{Entry, FileType};
pub(in crate::fleet) use mirror::Pass;
use writer::Writer;

/// This many requests at a time hide the round trips.
const CONCURRENT_FILES: usize = 32;

pub(in crate::fleet) struct Transfer<'a, S> {
    source: &'a S,
    root: &'a str,
    /// Each name is the rest of a path after `root`. The first is empty, and folders come before their content.
    entries: Vec<Entry>,
    files: Files,
    /// Whether an existing folder at the target gets the owner and the mode of the source.
    pub(super) replaces_top: bool,
    /// The indexes of the folders that the target has as they should be.
    unchanged_folders: HashSet<usize>,
    /// Whether a program still writes to the source. A file that vanishes or shrinks is then left out.
    is_live: bool,
}

impl<'a, S: Filesystem> Transfer<'a, S> {
    /// Lists the source. It follows a link only at `root` itself.
    pub(in crate::fleet) async fn scan(
        source: &'a S,
        root: &'a str,
        owner: Option<(u32, u32)>,
    ) -> Result<Self> {
        let mut entries = vec![source.stat(root).await.map_err(failed("read", root))?];
        let (mut inodes, mut listed) = (HashMap::new(), 0);
        while listed < entries.len() {
            let folders = entries[listed..].iter();
            let folders = folders.filter(|one| one.r#type == FileType::Folder);
            let children: Vec<_> = stream::iter(folders)
                .map(|folder| list(source, root, &folder.name))
                .buffered(CONCURRENT_FILES)
                .try_concat()
                .await?;
            listed = entries.len();
            for (entry, inode) in children {
                inodes.extend(inode.map(|inode| (entries.len(), inode)));
                entries.push(entry);
            }
        }
        for entry in &mut entries {
            (entry.uid, entry.gid) = owner.unwrap_or((entry.uid, entry.gid));
        }
        if entries[0].r#type == FileType::Other {
            return Err(format!("{root:?} is neither a file nor a folder").into());
        }
        Ok(Self {
            source,
            root,
            files: Files::group(&entries, &inodes),
            entries,
            replaces_top: false,
            unchanged_folders: HashSet::new(),
            is_live: false,
        })
    }

    /// Replaces what the source has said about hard links. The keys are paths after the root, such as `/a/b`.
    pub(in crate::fleet) fn set_inodes(&mut self, inodes: &HashMap<String, Inode>) {
        let entries = self.entries.iter().enumerate();
        let inodes = entries.filter_map(|(index, one)| Some((index, *inodes.get(&one.name)?)));
        self.files = Files::group(&self.entries, &inodes.collect());
    }

    /// A file with several names counts once.
    pub(super) fn bytes(&self) -> u64 {
        self.files
            .names
            .iter()
            .map(|names| self.entries[names[0]].size)
            .sum()
    }

    /// Returns the uid and the gid of the top folder.
    pub(in crate::fleet) fn owner(&self) -> (u32, u32) {
        (self.entries[0].uid, self.entries[0].gid)
    }

    pub(super) fn top(&self) -> &Entry {
        &self.entries[0]
    }

    pub(super) fn is_folder(&self) -> bool {
        self.entries[0].r#type == FileType::Folder
    }

    /// Returns a text such as "3 files (1.2 MiB)".
    pub(super) fn summary(&self) -> String {
        self.summary_with(self.bytes())
    }

    fn summary_with(&self, bytes: u64) -> String {
        let files = self.files.names.iter().map(Vec::len).sum();
        format!("{} ({})", count(files, "file"), size(bytes))
    }

    fn of_type(&self, types: &[FileType]) -> impl Iterator<Item = &Entry> {
        self.entries
            .iter()
            .filter(|one| types.contains(&one.r#type))
    }

    /// Returns the path of the copy, by the rules of `cp -r`. `typed` is the source as the user wrote it.
    pub(super) async fn target(
        &self,
        typed: &str,
        to: &impl Filesystem,
        path: &str,
    ) -> Result<String> {
        let name = typed
            .rsplit(std::path::is_separator)
            .find(|part| !part.is_empty())
            .filter(|name| *name != "..")
            .unwrap_or(".");
        match to.stat(path).await {
            Ok(found) if found.r#type == FileType::Folder => Ok(join(path, &format!("/{name}"))),
            Ok(found) if found.r#type == FileType::Other => {
                Err(format!("{path:?} is neither a file nor a folder").into())
            }
            Err(error)
                if error.kind() != ErrorKind::NotFound
                    || path.ends_with('/') && !self.is_folder() =>
            {
                Err(failed("write", path)(error).into())
            }
            _ => Ok(path.to_owned()),
        }
    }

    /// Returns the lines that tell the result.
    pub(super) async fn run(&self, to: &impl Filesystem, target: &str) -> Result<Vec<String>> {
        let writer = Writer::new(self, to, target);
        let mut created = Vec::new();
        for (index, folder) in self.entries.iter().enumerate() {
            if folder.r#type != FileType::Folder || self.unchanged_folders.contains(&index) {
                continue;
            }
            let path = join(target, &folder.name);
            match to.create_folder(&path).await {
                Ok(()) => created.push((path, folder)),
                // A link in its place could lead out of the target.
                Err(_)
                    if to
                        .lstat(&path)
                        .await
                        .is_ok_and(|found| found.r#type == FileType::Folder) =>
                {
                    created.extend(self.replaces_top.then_some((path, folder)))
                }
                Err(error) => return Err(failed("create the folder", &path)(error).into()),
            }
        }
        let written = writer.write_all().await;
        // This also runs after an error, because the next attempt leaves existing folders as they are.
        let mut finished = Ok(());
        for (path, folder) in created.iter().rev() {
            finished = finished.and(
                to.set_attributes(path, folder)
                    .await
                    .map_err(failed("set the owner of", path)),
            );
        }
        let refused = written?;
        finished?;
        let skipped = self.of_type(&[FileType::Other]).map(|one| {
            format!(
                "Left out {:?}, which is a socket, a pipe or a device.",
                join(self.root, &one.name)
            )
        });
        let mut lines = Vec::from_iter(skipped);
        lines.extend(refused.first().map(|link| {
            format!(
                "Made a separate file for {}, such as {:?}, which the target has refused: {}.",
                count(refused.len(), "hard link"),
                join(target, &self.entries[link.index].name),
                link.error
            )
        }));
        if self.files.unproven_links > 0 {
            lines.push(format!(
        "Made a separate file for up to {}, because Incus doesn't say which names share a file. To keep the links, run `tar` with `homelabctl exec`.",
        count(self.files.unproven_links, "hard link")
    ));
        }
        let extra: u64 = refused
            .iter()
            .map(|link| self.entries[link.index].size)
            .sum();
        lines.push(format!(
            "Copied {}.",
            self.summary_with(self.bytes() + extra)
        ));
        Ok(lines)
    }
}

/// Lists `folder`, which is a path after `root`. So are the names in the result.
async fn list(
    source: &impl Filesystem,
    root: &str,
    folder: &str,
) -> Result<Vec<(Entry, Option<Inode>)>> {
    let path = join(root, folder);
    let mut children = match source.list(&path).await {
        // A program has deleted the folder since its parent was listed.
        Err(error) if error.kind() == ErrorKind::NotFound && !folder.is_empty() => Vec::new(),
        children => children.map_err(failed("read", &path))?,
    };
    for (child, _) in &mut children {
        let is_plain = !["", ".", ".."].contains(&child.name.as_str())
            && !child.name.contains(std::path::is_separator);
        let is_lossy = child.name.contains(char::REPLACEMENT_CHARACTER);
        child.name = format!("{folder}/{}", child.name);
        let path = join(root, &child.name);
        if !is_plain || is_lossy && source.lstat(&path).await.is_err() {
            return Err(
                format!("{path:?} has no valid UTF-8 name. Rename it. Nothing was copied").into(),
            );
        }
    }
    Ok(children)
}

fn count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

fn join(root: &str, rest: &str) -> String {
    if rest.is_empty() {
        root.to_owned()
    } else {
        format!("{}{rest}", root.trim_end_matches('/'))
    }
}

fn failed(verb: &str, path: &str) -> impl FnOnce(io::Error) -> String {
    move |error| match error.kind() {
        ErrorKind::NotFound => format!("can't {verb} {path:?}: no such file or folder"),
        ErrorKind::PermissionDenied => {
            format!("can't {verb} {path:?}: permission denied. Run the command with sudo")
        }
        _ => format!("can't {verb} {path:?}: {error}"),
    }
}

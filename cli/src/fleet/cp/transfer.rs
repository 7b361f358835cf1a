//! Copies a tree from one file system to another. Each file gets its name only when it is complete.

use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use domain_automation::usage::size;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use indicatif::ProgressBar;
use reconcile::context::clock;
use tokio::sync::Semaphore;

use super::filesystem::Filesystem;
use crate::fleet::Result;
use crate::fleet::files::entry::{Entry, FileType};
use crate::progress;

/// These hide the round trips.
const CONCURRENT_FILES: usize = 32;
const CONCURRENT_CHUNKS: usize = 32;

pub(super) struct Transfer<'a, S> {
    source: &'a S,
    root: &'a str,
    /// Each name is the rest of a path after `root`. The first is empty, and folders come before their content.
    entries: Vec<Entry>,
    /// Whether an existing folder at the target gets the owner and the mode of the source.
    pub(super) replaces_top: bool,
}

/// What the files of one copy share.
struct Progress {
    bar: ProgressBar,
    chunks: Semaphore,
    /// Set by Ctrl-C and by the first error, so that the other files delete their temporary copies.
    is_cancelled: Arc<AtomicBool>,
}

impl<'a, S: Filesystem> Transfer<'a, S> {
    /// Lists the source. It follows a link only at `root` itself.
    pub(super) async fn scan(
        source: &'a S,
        root: &'a str,
        owner: Option<(u32, u32)>,
    ) -> Result<Self> {
        let (mut entries, mut index) = (
            vec![source.stat(root).await.map_err(failed("read", root))?],
            0,
        );
        while let Some(entry) = entries.get_mut(index) {
            (entry.uid, entry.gid) = owner.unwrap_or((entry.uid, entry.gid));
            index += 1;
            if entry.r#type == FileType::Folder {
                let (folder, path) = (entry.name.clone(), join(root, &entry.name));
                for child in source.list(&path).await.map_err(failed("read", &path))? {
                    let name = format!("{folder}/{}", child.name);
                    let is_plain = !["", ".", ".."].contains(&child.name.as_str())
                        && !child.name.contains(std::path::is_separator);
                    if !is_plain
                        || child.name.contains(char::REPLACEMENT_CHARACTER)
                            && source.lstat(&join(root, &name)).await.is_err()
                    {
                        return Err(format!(
                            "{:?} has no valid UTF-8 name. Rename it. Nothing was copied",
                            join(root, &name)
                        )
                        .into());
                    }
                    entries.push(Entry { name, ..child });
                }
            }
        }
        if entries[0].r#type == FileType::Other {
            return Err(format!("{root:?} is neither a file nor a folder").into());
        }
        Ok(Self {
            source,
            root,
            entries,
            replaces_top: false,
        })
    }

    pub(super) fn bytes(&self) -> u64 {
        self.entries.iter().map(|one| one.size).sum()
    }

    pub(super) fn is_folder(&self) -> bool {
        self.entries[0].r#type == FileType::Folder
    }

    /// Returns a text such as "3 files (1.2 MiB)".
    pub(super) fn summary(&self) -> String {
        let files = self.of_type(&[FileType::File, FileType::Link]).count();
        format!(
            "{files} file{} ({})",
            if files == 1 { "" } else { "s" },
            size(self.bytes())
        )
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
        let bar = progress::bar(
            self.bytes(),
            "[{bar:24.cyan}] {binary_bytes} of {binary_total_bytes}, {binary_bytes_per_sec}, {eta} left",
        );
        let progress = &Progress {
            bar,
            chunks: Semaphore::new(CONCURRENT_CHUNKS),
            is_cancelled: Arc::default(),
        };
        let mut created = Vec::new();
        for folder in self.of_type(&[FileType::Folder]) {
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
        let interrupts = tokio::spawn(cancel_at_ctrl_c(Arc::clone(&progress.is_cancelled)));
        let copies = self
            .of_type(&[FileType::File, FileType::Link])
            .enumerate()
            .map(|(index, entry)| async move {
                let path = join(target, &entry.name);
                let error = self
                    .replace(entry, to, (&path, index), progress)
                    .await
                    .err()?;
                let is_first = !progress.is_cancelled.swap(true, Ordering::Relaxed);
                is_first.then(|| {
                    failed(
                        &format!("copy {:?} to", join(self.root, &entry.name)),
                        &path,
                    )(error)
                })
            });
        let error = stream::iter(copies)
            .buffer_unordered(CONCURRENT_FILES)
            .fold(None, async |first: Option<String>, error| first.or(error))
            .await;
        interrupts.abort();
        // This also runs after an error, because the next attempt leaves existing folders as they are.
        let mut finished = Ok(());
        for (path, folder) in created.iter().rev() {
            finished = finished.and(
                to.set_attributes(path, folder)
                    .await
                    .map_err(failed("set the owner of", path)),
            );
        }
        if progress.is_cancelled.load(Ordering::Relaxed) {
            return Err(error
                .unwrap_or_else(|| "the copy was interrupted".to_owned())
                .into());
        }
        finished?;
        let skipped = self.of_type(&[FileType::Other]).map(|one| {
            format!(
                "Left out {:?}, which is a socket, a pipe or a device.",
                join(self.root, &one.name)
            )
        });
        Ok(skipped
            .chain([format!("Copied {}.", self.summary())])
            .collect())
    }

    async fn replace(
        &self,
        entry: &Entry,
        to: &impl Filesystem,
        (path, index): (&str, usize),
        progress: &Progress,
    ) -> io::Result<()> {
        progress.check()?;
        let folder = path.trim_end_matches(|letter| !std::path::is_separator(letter));
        let (from, temporary) = (
            join(self.root, &entry.name),
            format!(
                "{folder}.homelabctl-{}-{}-{index}",
                std::process::id(),
                clock::now().0
            ),
        );
        let copy = async {
            if entry.r#type == FileType::Link {
                to.create_link(&temporary, &self.source.read_link(&from).await?)
                    .await?;
            } else {
                self.copy_content((&from, entry.size), to, &temporary, progress)
                    .await?;
                to.set_attributes(&temporary, entry).await?;
            }
            to.rename(&temporary, path).await
        };
        let result = copy.await;
        if result.is_err() {
            let _ = to.remove(&temporary).await;
        }
        result
    }

    async fn copy_content(
        &self,
        (from, size): (&str, u64),
        to: &impl Filesystem,
        path: &str,
        progress: &Progress,
    ) -> io::Result<()> {
        let (input, output) = (self.source.open(from).await?, to.create(path).await?);
        let copy = async |offset: u64| {
            let _permit = progress.chunks.acquire().await;
            progress.check()?;
            let data = self.source.read(&input, offset).await?;
            let length = data.len() as u64;
            if length < (size - offset).min(S::CHUNK.into()) {
                return Err(io::Error::other(
                    "it has shrunk during the copy. Stop the program that writes it",
                ));
            }
            to.write(&output, offset, data).await?;
            progress.bar.inc(length);
            Ok(())
        };
        stream::iter((0..size).step_by(S::CHUNK as usize).map(&copy))
            .buffer_unordered(CONCURRENT_CHUNKS)
            .try_collect::<()>()
            .await?;
        self.source.close(input).await?;
        to.close(output).await
    }
}

impl Progress {
    fn check(&self) -> io::Result<()> {
        if self.is_cancelled.load(Ordering::Relaxed) {
            Err(ErrorKind::Interrupted.into())
        } else {
            Ok(())
        }
    }
}

/// A second Ctrl-C ends the program, in case the connection hangs.
async fn cancel_at_ctrl_c(is_cancelled: Arc<AtomicBool>) {
    while tokio::signal::ctrl_c().await.is_ok() {
        if is_cancelled.swap(true, Ordering::Relaxed) {
            std::process::exit(130);
        }
    }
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

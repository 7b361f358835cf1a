//! Writes the files and links of a transfer, many at a time. Each gets its name only when it is complete.
//! It never writes into an existing file, so the other hard links of that file keep their content.

use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use indicatif::ProgressBar;
use reconcile::clock;
use tokio::sync::Semaphore;

use super::{CONCURRENT_FILES, Filesystem, Transfer, failed, join};
use crate::fleet::files::entry::FileType;
use crate::progress;

/// This many requests at a time hide the round trips.
const CONCURRENT_CHUNKS: usize = 32;
/// A name tries to link to this many copies of its file. That keeps the time linear on a share without hard links.
const LINK_ATTEMPTS: usize = 16;

/// No chunk is larger.
static ZEROS: [u8; 256 << 10] = [0; _];

pub(super) struct Writer<'a, S, T> {
    transfer: &'a Transfer<'a, S>,
    to: &'a T,
    target: &'a str,
    bar: ProgressBar,
    chunks: Semaphore,
    /// Set by Ctrl-C and by the first error, so that the other files delete their temporary copies.
    is_cancelled: Arc<AtomicBool>,
    first_error: OnceLock<String>,
}

/// A hard link that the target has refused.
pub(super) struct RefusedLink {
    /// The index of its entry.
    pub(super) index: usize,
    pub(super) error: io::Error,
}

impl<'a, S: Filesystem, T: Filesystem> Writer<'a, S, T> {
    pub(super) fn new(transfer: &'a Transfer<'a, S>, to: &'a T, target: &'a str) -> Self {
        Self {
            transfer,
            to,
            target,
            bar: progress::bar(
                transfer.bytes(),
                "[{bar:24.cyan}] {binary_bytes} of {binary_total_bytes}, {binary_bytes_per_sec}, {eta} left",
            ),
            chunks: Semaphore::new(CONCURRENT_CHUNKS),
            is_cancelled: Arc::default(),
            first_error: OnceLock::new(),
        }
    }

    /// Needs all folders. Returns the links that have become separate files.
    pub(super) async fn write_all(&self) -> Result<Vec<RefusedLink>, &str> {
        let interrupts = tokio::spawn(cancel_at_ctrl_c(Arc::clone(&self.is_cancelled)));
        let separate = stream::iter(&self.transfer.files.names)
            .map(|names| self.write_file(names))
            .buffer_unordered(CONCURRENT_FILES)
            .concat()
            .await;
        interrupts.abort();
        if self.check().is_err() {
            let error = self.first_error.get();
            return Err(error.map_or("the copy was interrupted", String::as_str));
        }
        Ok(separate)
    }

    /// Copies the first name, and links the others at once, so that a repeated copy frees the old file early.
    /// A name in another volume gets a second copy, to which the other names there can link.
    async fn write_file(&self, names: &[usize]) -> Vec<RefusedLink> {
        self.copy(names[0]).await;
        let mut refused = self.link_all(names[0], &names[1..]).await;
        let mut separate = Vec::new();
        while let Some(link) = refused.pop_front() {
            let index = link.index;
            separate.push(link);
            self.bar.inc_length(self.transfer.entries[index].size);
            self.copy(index).await;
            if separate.len() < LINK_ATTEMPTS {
                let rest = Vec::from_iter(refused.iter().map(|link| link.index));
                refused = self.link_all(index, &rest).await;
            }
        }
        separate
    }

    async fn link_all(&self, original: usize, names: &[usize]) -> VecDeque<RefusedLink> {
        let original = self.path(original);
        stream::iter(names)
            .map(|index| self.link(&original, *index))
            .buffered(CONCURRENT_FILES)
            .filter_map(std::future::ready)
            .collect()
            .await
    }

    async fn link(&self, original: &str, index: usize) -> Option<RefusedLink> {
        // After a failed copy, `original` is still the old file.
        self.check().ok()?;
        let temporary = self.temporary(index);
        if let Err(error) = self.to.create_hard_link(&temporary, original).await {
            return Some(RefusedLink { index, error });
        }
        if let Err(error) = self.to.rename(&temporary, &self.path(index)).await {
            self.fail(index, &temporary, error).await;
        }
        None
    }

    async fn copy(&self, index: usize) {
        if self.check().is_err() {
            return;
        }
        let entry = &self.transfer.entries[index];
        let (from, temporary) = (join(self.transfer.root, &entry.name), self.temporary(index));
        let copy = async {
            if entry.r#type == FileType::Link {
                let target = self.transfer.source.read_link(&from).await?;
                self.to.create_link(&temporary, &target).await?;
            } else {
                self.copy_content((&from, entry.size), &temporary).await?;
                self.to.set_attributes(&temporary, entry).await?;
            }
            self.to.rename(&temporary, &self.path(index)).await
        };
        let has_changed = |kind| matches!(kind, ErrorKind::NotFound | ErrorKind::UnexpectedEof);
        match copy.await {
            Ok(()) => {}
            Err(error) if self.transfer.is_live && has_changed(error.kind()) => {
                let _ = self.to.remove(&temporary).await;
            }
            Err(error) => self.fail(index, &temporary, error).await,
        }
    }

    async fn copy_content(&self, (from, size): (&str, u64), path: &str) -> io::Result<()> {
        let (source, to) = (self.transfer.source, self.to);
        let (input, output) = (source.open(from).await?, to.create(path).await?);
        let copy = async |offset: u64| {
            let _permit = self.chunks.acquire().await;
            self.check()?;
            let data = source.read(&input, offset).await?;
            let length = data.len() as u64;
            if length < (size - offset).min(S::CHUNK.into()) {
                return Err(io::Error::new(
                    ErrorKind::UnexpectedEof,
                    "it has shrunk during the copy. Stop the program that writes it",
                ));
            }
            // A chunk of zeros stays a hole. The last chunk gives the file its size.
            if offset + length >= size || *data != ZEROS[..data.len()] {
                to.write(&output, offset, data).await?;
            }
            self.bar.inc(length);
            Ok(())
        };
        stream::iter((0..size).step_by(S::CHUNK as usize).map(&copy))
            .buffer_unordered(CONCURRENT_CHUNKS)
            .try_collect::<()>()
            .await?;
        source.close(input).await?;
        to.close(output).await
    }

    /// Cancels the transfer, and deletes the temporary file.
    async fn fail(&self, index: usize, temporary: &str, error: io::Error) {
        if !self.is_cancelled.swap(true, Ordering::Relaxed) {
            let from = join(self.transfer.root, &self.transfer.entries[index].name);
            let message = failed(&format!("copy {from:?} to"), &self.path(index))(error);
            self.first_error.get_or_init(|| message);
        }
        let _ = self.to.remove(temporary).await;
    }

    fn path(&self, index: usize) -> String {
        join(self.target, &self.transfer.entries[index].name)
    }

    fn temporary(&self, index: usize) -> String {
        let path = self.path(index);
        let folder = path.trim_end_matches(|letter| !std::path::is_separator(letter));
        format!(
            "{folder}.homelabctl-{}-{}-{index}",
            std::process::id(),
            clock::now().0
        )
    }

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
